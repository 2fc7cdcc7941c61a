// Verifies AWS Signature Version 4, with DynamoDB's error messages.
#include "dynamodb/server/signature.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <ctime>
#include <map>
#include <optional>
#include <utility>

#include <absl/strings/escaping.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "common/base/sha256.h"
#include "common/base/text.h"

namespace holdfast::dynamodb_server {
namespace {

constexpr std::string_view kAlgorithm = "AWS4-HMAC-SHA256";
constexpr std::string_view kTerminator = "aws4_request";
constexpr std::chrono::minutes kSkew{5};

using Parameters = std::map<std::string_view, std::string_view>;

const unsigned char* Bytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

std::string Hmac(std::string_view key, std::string_view text) {
  std::string mac(SHA256_DIGEST_LENGTH, '\0');
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), Bytes(text), text.size(),
       reinterpret_cast<unsigned char*>(mac.data()), nullptr);
  return mac;
}

SignatureError Invalid(std::string message) {
  return {"InvalidSignatureException", std::move(message)};
}
SignatureError Incomplete(std::string message) {
  return {"IncompleteSignatureException", std::move(message)};
}

// Parses NAME=VALUE pairs that are separated by commas, spaces or both.
Parameters ParseAuthorization(std::string_view text) {
  Parameters parameters;
  CutAt(text, ' ');  // skips the algorithm
  while (!text.empty()) {
    // find_first_of would call memchr for each character, and this runs for every request.
    const auto is_separator = [](char c) { return c == ',' || c == ' '; };
    std::string_view pair(text.begin(), std::find_if(text.begin(), text.end(), is_separator));
    text.remove_prefix(std::min(pair.size() + 1, text.size()));
    if (!pair.empty()) {
      const std::string_view name = CutAt(pair, '=');
      parameters[name] = pair;
    }
  }
  return parameters;
}

Parameters ParseQuery(std::string_view target) {
  Parameters parameters;
  CutAt(target, '?');
  while (!target.empty()) {
    std::string_view pair = CutAt(target, '&');
    const std::string_view name = CutAt(pair, '=');
    parameters[name] = pair;
  }
  return parameters;
}

// Formats a time like "20150830T123600Z".
std::string FormatTime(WallTime time) {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(time.time_since_epoch());
  return fmt::format("{:%Y%m%dT%H%M%SZ}", fmt::gmtime(static_cast<std::time_t>(seconds.count())));
}

std::optional<WallTime> ParseTime(std::string_view text) {
  std::tm parts{};
  const std::string copy(text);
  const char* end = strptime(copy.c_str(), "%Y%m%dT%H%M%SZ", &parts);
  if (text.size() != 16 || end == nullptr || *end != '\0') {
    return std::nullopt;
  }
  return WallTime(std::chrono::seconds(timegm(&parts)));
}

// The signature parameters, from the Authorization header or else from the query string.
struct Authorization {
  std::string_view text;
  Parameters parameters;
};

std::variant<Authorization, SignatureError> FindAuthorization(const http::HttpRequest& request) {
  const std::string_view header = Trim(request.Field("authorization"));
  const Parameters query = ParseQuery(request.target);
  const bool in_query = query.contains("X-Amz-Algorithm");
  if (!header.empty() && in_query) {
    return Invalid(
        "Found both 'X-Amz-Algorithm' as a query-string param and 'Authorization' as HTTP header.");
  }
  if (!in_query && !header.starts_with("AWS4-")) {
    return SignatureError{"MissingAuthenticationTokenException",
                          "Request is missing Authentication Token"};
  }
  std::string missing;
  Authorization found{header, in_query ? Parameters() : ParseAuthorization(header)};
  if (in_query) {
    for (const char* name : {"Algorithm", "Credential", "Signature", "SignedHeaders", "Date"}) {
      const auto parameter = query.find("X-Amz-" + std::string(name));
      if (parameter == query.end() || parameter->second.empty()) {
        missing += fmt::format("AWS query-string parameters must include 'X-Amz-{}'. ", name);
      } else {
        found.parameters[name] = parameter->second;
      }
    }
    missing += missing.empty() ? "" : "Re-examine the query-string parameters.";
  } else {
    for (const char* name : {"Credential", "Signature", "SignedHeaders"}) {
      if (found.parameters[name].empty()) {
        missing += fmt::format("Authorization header requires '{}' parameter. ", name);
      }
    }
    if (request.Field("x-amz-date").empty() && request.Field("date").empty()) {
      missing +=
          "Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' header. ";
    }
    missing += missing.empty() ? "" : fmt::format("Authorization={}", header);
  }
  if (!missing.empty()) {
    return Incomplete(std::move(missing));
  }
  return found;
}

struct Credential {
  std::string_view id;
  std::string_view date;
  std::string_view region;
  std::string_view service;
  std::string_view terminator;
};

std::optional<Credential> ParseCredential(std::string_view text) {
  std::array<std::string_view, 5> parts;
  for (std::string_view& part : parts) {
    part = CutAt(text, '/');
  }
  if (parts.back().empty() || !text.empty()) {
    return std::nullopt;
  }
  return Credential{parts[0], parts[1], parts[2], parts[3], parts[4]};
}

// Returns the credential's region, or "local" if it is not a plausible name, since it appears in
// ARNs.
std::string ParseRegion(std::string_view credential) {
  std::string plain(credential);
  for (std::size_t at = plain.find("%2F"); at != std::string::npos; at = plain.find("%2F", at)) {
    plain.replace(at, 3, "/");
  }
  const std::optional<Credential> parsed = ParseCredential(plain);
  constexpr std::size_t kRegionMax = 32;
  const bool usable = parsed.has_value() && !parsed->region.empty() &&
                      parsed->region.size() <= kRegionMax &&
                      std::all_of(parsed->region.begin(), parsed->region.end(), [](char c) {
                        return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-';
                      });
  return usable ? std::string(parsed->region) : "local";
}

std::optional<SignatureError> CheckDate(std::string_view date, WallTime now) {
  const std::optional<WallTime> time = ParseTime(date);
  if (!time.has_value()) {
    return Incomplete(fmt::format(
        "Date must be in ISO-8601 'basic format'. Got '{}'. See http://en.wikipedia.org/wiki/"
        "ISO_8601",
        date));
  }
  if (*time < now - kSkew) {
    return Invalid(fmt::format("Signature expired: {} is now earlier than {} ({} - {} min.)", date,
                               FormatTime(now - kSkew), FormatTime(now), kSkew.count()));
  }
  if (*time > now + kSkew) {
    return Invalid(
        fmt::format("Signature not yet current: {} is still later than {} ({} + {} min.)", date,
                    FormatTime(now + kSkew), FormatTime(now), kSkew.count()));
  }
  return std::nullopt;
}

std::optional<SignatureError> CheckScope(const Credential& credential, std::string_view service,
                                         std::string_view date) {
  std::string message;
  if (credential.service != service) {
    message += fmt::format("Credential should be scoped to correct service: '{}'. ", service);
  }
  if (credential.terminator != kTerminator) {
    message += fmt::format("Credential should be scoped with a valid terminator: '{}', not '{}'. ",
                           kTerminator, credential.terminator);
  }
  if (credential.date != date.substr(0, 8)) {
    message += fmt::format(
        "Date in Credential scope does not match YYYYMMDD from ISO-8601 version of date from "
        "HTTP: '{}' != '{}', from '{}'.",
        credential.date, date.substr(0, 8), date);
  }
  return message.empty() ? std::nullopt : std::optional(Invalid(std::string(Trim(message))));
}

// Trims the value and collapses runs of spaces.
void AppendNormalized(std::string_view value, std::string& out) {
  bool blank = false;
  for (const char c : Trim(value)) {
    if (c != ' ' || !blank) {
      out += c;
    }
    blank = c == ' ';
  }
}

std::string CanonicalRequest(const http::HttpRequest& request, std::string_view signed_headers) {
  std::string query;
  for (const auto& [name, value] : ParseQuery(request.target)) {  // sorted by name
    query += fmt::format("{}{}={}", query.empty() ? "" : "&", name, value);
  }
  std::string text = fmt::format("{}\n{}\n{}\n", request.method, request.path(), query);
  std::string_view names = signed_headers;
  while (!names.empty()) {
    const std::string name = Lower(CutAt(names, ';'));
    text += name + ":";
    const char* comma = "";
    for (const auto& [field, value] : request.fields) {
      if (field == name) {
        text += std::exchange(comma, ",");
        AppendNormalized(value, text);
      }
    }
    text += "\n";
  }
  return text + fmt::format("\n{}\n{}", signed_headers, Sha256Hex(request.body));
}

bool IsSigned(std::string_view signed_headers, std::string_view header) {
  while (!signed_headers.empty()) {
    if (Lower(CutAt(signed_headers, ';')) == header) {
      return true;
    }
  }
  return false;
}

}  // namespace

Result<AccessKey> ParseAccessKey(std::string_view text) {
  const std::size_t colon = text.find(':');
  if (colon == 0 || colon == std::string_view::npos || colon + 1 == text.size()) {
    return InvalidArgument("access-key", "ID:SECRET", "an access key must have the form ID:SECRET");
  }
  return AccessKey{std::string(text.substr(0, colon)), std::string(text.substr(colon + 1))};
}

SignatureVerifier::SignatureVerifier(std::vector<AccessKey> keys, std::string service)
    : service_(std::move(service)) {
  for (AccessKey& key : keys) {
    keys_.push_back({std::move(key), {}, {}});
  }
}

bool SignatureVerifier::MayNameKey(const http::HttpRequest& head) const {
  const std::string_view authorization = head.Field("authorization");
  return std::ranges::any_of(
      keys_, [authorization](const Key& key) { return authorization.contains(key.id + '/'); });
}

bool SignatureVerifier::IsSecret(std::string_view text) const {
  return std::any_of(keys_.begin(), keys_.end(), [text](const Key& key) {
    return key.secret.size() == text.size() &&
           CRYPTO_memcmp(key.secret.data(), text.data(), text.size()) == 0;
  });
}

const std::string& SignatureVerifier::SigningKey(Key& key, std::string_view date,
                                                 std::string_view region) {
  std::string scope = fmt::format("{}/{}", date, region);
  if (key.scope != scope) {
    key.signing_key =
        Hmac(Hmac(Hmac(Hmac("AWS4" + key.secret, date), region), service_), kTerminator);
    key.scope = std::move(scope);
  }
  return key.signing_key;
}

std::variant<Signer, SignatureError> SignatureVerifier::Check(const http::HttpRequest& request,
                                                              WallTime now) {
  auto found = FindAuthorization(request);
  if (auto* error = std::get_if<SignatureError>(&found)) {
    return std::move(*error);
  }
  auto& [text, parameters] = std::get<Authorization>(found);
  if (keys_.empty()) {
    return Signer{ParseRegion(parameters["Credential"])};
  }
  if (text.empty()) {
    return Invalid("Signatures in the query string are not taken here: use the header.");
  }
  const std::string_view amz_date = request.Field("x-amz-date");
  const std::string_view date = amz_date.empty() ? request.Field("date") : amz_date;
  if (auto error = CheckDate(date, now)) {
    return std::move(*error);
  }
  const std::string_view signed_headers = parameters["SignedHeaders"];
  if (!IsSigned(signed_headers, "host")) {
    return Invalid("'Host' must be a 'SignedHeader' in the AWS Authorization.");
  }
  if (const std::string_view algorithm = text.substr(0, text.find(' ')); algorithm != kAlgorithm) {
    return Incomplete(fmt::format("Unsupported AWS 'algorithm': '{}' (only {} for now). ",
                                  algorithm, kAlgorithm));
  }
  const std::optional<Credential> credential = ParseCredential(parameters["Credential"]);
  if (!credential.has_value()) {
    return Incomplete(
        fmt::format("Credential must have exactly 5 slash-delimited elements, e.g. "
                    "keyid/date/region/service/term, got '{}'",
                    parameters["Credential"]));
  }
  if (auto error = CheckScope(*credential, service_, date)) {
    return std::move(*error);
  }
  const auto key = std::find_if(keys_.begin(), keys_.end(),
                                [&](const Key& known) { return known.id == credential->id; });
  if (key == keys_.end()) {
    return SignatureError{"UnrecognizedClientException",
                          "The security token included in the request is invalid."};
  }
  const std::string canonical = CanonicalRequest(request, signed_headers);
  const std::string to_sign =
      fmt::format("{}\n{}\n{}/{}/{}/{}\n{}", kAlgorithm, date, credential->date, credential->region,
                  service_, kTerminator, Sha256Hex(canonical));
  const std::string expected =
      absl::BytesToHexString(Hmac(SigningKey(*key, credential->date, credential->region), to_sign));
  const std::string_view given = parameters["Signature"];
  if (given.size() != expected.size() ||
      CRYPTO_memcmp(given.data(), expected.data(), expected.size()) != 0) {
    return Invalid(fmt::format(
        "The request signature we calculated does not match the signature you provided. Check your "
        "AWS Secret Access Key and signing method. Consult the service documentation for details."
        "\n\nThe Canonical String for this request should have been\n'{}'\n\nThe String-to-Sign "
        "should have been\n'{}'\n",
        canonical, to_sign));
  }
  return Signer{ParseRegion(parameters["Credential"])};
}

}  // namespace holdfast::dynamodb_server
