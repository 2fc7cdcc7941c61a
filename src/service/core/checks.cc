#include "service/core/checks.h"

#include <algorithm>

#include "common/base/lock_name.h"
#include "common/base/utf8.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

Status CheckGraphic(std::string_view text, std::size_t max, const char* field) {
  const bool graphic =
      std::all_of(text.begin(), text.end(), [](char c) { return c >= '!' && c <= '~'; });
  if (text.empty() || text.size() > max || !graphic) {
    return InvalidArgument(field, "1 to " + std::to_string(max) + " characters from '!' to '~'",
                           std::string(field) + " " + Quoted(text) + " is not allowed");
  }
  return {};
}

std::string Text(Duration duration) {
  const std::int64_t millis = ToMillis(duration);
  return millis % 1000 == 0 ? std::to_string(millis / 1000) + "s" : std::to_string(millis) + "ms";
}

}  // namespace

Status First(std::initializer_list<Status> checks) {
  for (const Status& check : checks) {
    if (!check.ok()) {
      return check;
    }
  }
  return {};
}

Status CheckLength(std::string_view text, std::size_t max, const char* field) {
  if (text.size() > max) {
    return InvalidArgument(field, "at most " + std::to_string(max) + " bytes",
                           std::string(field) + " has " + std::to_string(text.size()) + " bytes");
  }
  return {};
}

Status CheckText(std::string_view text, std::size_t max, const char* field) {
  if (Status length = CheckLength(text, max, field); !length.ok()) {
    return length;
  }
  if (!IsPrintable(text)) {
    return InvalidArgument(
        field, "UTF-8 without control characters",
        std::string(field) + " " + Quoted(text) + " contains a byte that is not allowed");
  }
  return {};
}

Status CheckRange(Duration value, Duration low, Duration high, const char* field) {
  if (value < low || value > high) {
    return InvalidArgument(field, Text(low) + " to " + Text(high),
                           std::string(field) + " is " + Text(value));
  }
  return {};
}

Status CheckRange(std::uint64_t value, std::uint64_t low, std::uint64_t high, const char* field) {
  if (value < low || value > high) {
    return InvalidArgument(field, std::to_string(low) + " to " + std::to_string(high),
                           std::string(field) + " is " + std::to_string(value));
  }
  return {};
}

Status CheckNotNegative(Duration value, const char* field) {
  if (value < Duration{}) {
    return InvalidArgument(field, "not negative", std::string(field) + " is negative");
  }
  return {};
}

Status CheckTokenRange(Token token, const char* field) {
  return CheckRange(token, 0, kTokenMax, field);
}

Status CheckClient(const ClientContext& client) {
  if (client.client_id.empty()) {
    return {};
  }
  if (client.sequence == 0) {
    return InvalidArgument("client.sequence", "at least 1", "client.sequence is 0");
  }
  return CheckGraphic(client.client_id, kClientIdBytesMax, "client.client_id");
}

Status ValidateLockName(std::string_view resource) {
  if (IsEscapedLockName(resource)) {
    return {};
  }
  // The fronts escape every valid name and leave any other as it is, so this is the user's error.
  if (const Result<std::string> parsed = ParseLockName(resource); !parsed.ok()) {
    return parsed.error();
  }
  return InvalidArgument("resource", "the escaped form of a lock name",
                         "resource " + Quoted(resource) + " is not escaped");
}

Status ValidateRequestId(std::string_view request_id) {
  return CheckGraphic(request_id, kRequestIdBytesMax, "request_id");
}

}  // namespace holdfast::core
