// Parses signing secrets, signs events with HMAC-SHA256, and parses Retry-After.
#include "orders/server/webhook_headers.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>

#include <absl/strings/escaping.h>
#include <absl/time/time.h>
#include <fmt/core.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/text_file.h"
#include "common/base/value_text.h"
#include "orders/api/input.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

constexpr std::string_view kSecretPrefix = "whsec_";
constexpr std::size_t kSecretBytesMin = 24;
constexpr std::size_t kSecretBytesMax = 64;
// Each secret adds 48 bytes to a header, whose length receivers limit.
constexpr std::size_t kSecretsMax = 16;

Error SecretError(std::string message) {
  return InvalidArgument("events-secret-file", "lines of whsec_ and 24 to 64 bytes in Base64",
                         std::move(message));
}

Result<std::string> ParseSecret(const std::string& line, std::size_t number) {
  if (!line.starts_with(kSecretPrefix)) {
    return SecretError(fmt::format("secret {} does not start with whsec_", number));
  }
  const std::string encoded = line.substr(kSecretPrefix.size());
  std::string key;
  // Encoding the key again catches a secret that was cut off, which the decoder would accept.
  if (!absl::Base64Unescape(encoded, &key) || absl::Base64Escape(key) != encoded) {
    return SecretError(fmt::format(
        "secret {} must have only padded Base64 between whsec_ and the end of its line", number));
  }
  if (key.size() < kSecretBytesMin || key.size() > kSecretBytesMax) {
    return SecretError(fmt::format("secret {} has {} bytes, but must have {} to {}", number,
                                   key.size(), kSecretBytesMin, kSecretBytesMax));
  }
  return key;
}

std::string Sign(const std::string& key, const std::string& content) {
  std::array<unsigned char, 32> digest{};
  const unsigned char* result = HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
                                     reinterpret_cast<const unsigned char*>(content.data()),
                                     content.size(), digest.data(), nullptr);
  HF_CHECK(result != nullptr, "OpenSSL provides HMAC-SHA256");
  return absl::Base64Escape(std::string(digest.begin(), digest.end()));
}

// Accepts the three formats of RFC 9110, section 5.6.7.
std::optional<absl::Time> ParseHttpDate(const std::string& text) {
  for (const char* format :
       {"%a, %d %b %Y %H:%M:%S GMT", "%A, %d-%b-%y %H:%M:%S GMT", "%a %b %e %H:%M:%S %Y"}) {
    absl::Time time;
    if (absl::ParseTime(format, text, &time, nullptr) && time != absl::InfiniteFuture()) {
      return time;
    }
  }
  return std::nullopt;
}

}  // namespace

Result<std::vector<std::string>> ParseWebhookSecrets(std::string_view text) {
  if (text.find('\0') != std::string_view::npos) {
    return SecretError("the file is UTF-16 or binary; save it as UTF-8");
  }
  std::vector<std::string> keys;
  for (const std::string& line : TokensOf(text)) {
    Result<std::string> key = ParseSecret(line, keys.size() + 1);
    if (!key.ok()) {
      return key.error();
    }
    keys.push_back(std::move(*key));
  }
  if (keys.empty() || keys.size() > kSecretsMax) {
    return SecretError(
        fmt::format("the file has {} secrets, but must have 1 to {}", keys.size(), kSecretsMax));
  }
  return keys;
}

std::vector<std::string> MakeWebhookFields(const OutgoingEvent& event, WallTime now,
                                           const std::vector<std::string>& keys) {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(now.time_since_epoch()).count();
  std::vector<std::string> fields = {"Idempotency-Key: " + Quoted(event.id),
                                     "webhook-id: " + event.id,
                                     fmt::format("webhook-timestamp: {}", seconds)};
  if (!keys.empty()) {
    const std::string content = fmt::format("{}.{}.{}", event.id, seconds, event.text);
    std::string& signatures = fields.emplace_back("webhook-signature:");
    for (const std::string& key : keys) {
      signatures += " v1," + Sign(key, content);
    }
  }
  // The value comes from the store, so it is validated again before it becomes a header.
  if (const std::string trace = ParseTraceparent(event.traceparent); !trace.empty()) {
    fields.push_back("traceparent: " + trace);
  }
  return fields;
}

Duration ParseRetryAfter(const std::map<std::string, std::string>& fields, WallTime now) {
  const auto field = fields.find("retry-after");
  if (field == fields.end() || field->second.empty()) {
    return {};
  }
  const std::string& text = field->second;
  absl::Duration delay;
  if (text.find_first_not_of("0123456789") == std::string::npos) {
    delay = absl::Seconds(std::min<std::uint64_t>(ParseCount(text).value_or(INT32_MAX), INT32_MAX));
  } else if (const std::optional<absl::Time> until = ParseHttpDate(text)) {
    // The receiver's own clock is the better reference, because ours may differ from it.
    const auto date = fields.find("date");
    const absl::Time ours = absl::FromUnixMillis(ToMillis(now.time_since_epoch()));
    delay = *until - (date == fields.end() ? ours : ParseHttpDate(date->second).value_or(ours));
  }
  return absl::ToChronoMilliseconds(
      std::clamp(delay, absl::ZeroDuration(), absl::FromChrono(kRetryAfterMax)));
}

}  // namespace holdfast::orders
