// Parses and validates credentials. No error quotes a document, because it contains secrets.
#include "orders/aws/credentials.h"

#include <utility>

#include <absl/time/time.h>
#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/json/reader/reader.h"

namespace holdfast::aws {

Error NoCredentialsError(const std::string& message, bool is_transient) {
  return MakeError(is_transient ? ErrorCode::kUnavailable : ErrorCode::kUnauthenticated,
                   "no credentials for AWS: " + message);
}

std::optional<std::chrono::system_clock::time_point> ParseExpiration(const std::string& text) {
  for (const char* form : {"%Y-%m-%d%ET%H:%M:%E*S", "%Y-%m-%d %H:%M:%E*S", "%E4Y%m%d%ET%H%M%E*S",
                           "%a, %d %b %Y %H:%M:%S"}) {
    // A space in a format also matches no space, and %Ez also matches Z and +0100.
    for (const char* zone : {" %Ez", " UTC", " GMT", ""}) {
      if (absl::Time time; absl::ParseTime(std::string(form) + zone, text, &time, nullptr)) {
        return absl::ToChronoTime(time);
      }
    }
  }
  return std::nullopt;
}

Result<Credentials> ValidateCredentials(Credentials credentials, const std::string& expiration) {
  const std::string& source = credentials.source;
  if (credentials.key_id.empty() || credentials.secret.empty()) {
    return NoCredentialsError(source + " lacks the " +
                              (credentials.key_id.empty() ? "access key id" : "secret access key"));
  }
  if (credentials.key_id.find_first_of("\"' ") != std::string::npos) {
    return NoCredentialsError("the access key id of " + source +
                              " contains quotes or spaces: remove them");
  }
  if ((credentials.key_id + credentials.token).find_first_of("\r\n") != std::string::npos) {
    return NoCredentialsError("the access key id or session token of " + source +
                              " contains a line break");
  }
  if (!expiration.empty()) {
    credentials.expires = ParseExpiration(expiration);
    if (!credentials.expires.has_value()) {
      return NoCredentialsError(
          fmt::format("the expiration in {} is not a time such as 2030-01-31T12:00:00Z", source));
    }
  }
  return credentials;
}

Result<Credentials> ParseDocument(const Result<std::string>& text, const char* token_name,
                                  const std::string& source) {
  if (!text.ok()) {
    return NoCredentialsError(source + ": " + text.error().message,
                              text.error().code == ErrorCode::kUnavailable);
  }
  const Result<json::Json> json = json::ParseJson(*text);
  const auto* object = json.ok() ? json->As<json::JsonObject>() : nullptr;
  if (object == nullptr) {
    return NoCredentialsError(source + " did not return a JSON object");
  }
  const auto member = [object](const char* name) {
    const json::Json* value = object->Find(name);
    const auto* found = value == nullptr ? nullptr : value->As<std::string>();
    return found == nullptr ? std::string() : *found;
  };
  return ValidateCredentials(
      {member("AccessKeyId"), member("SecretAccessKey"), member(token_name), {}, source},
      member("Expiration"));
}

}  // namespace holdfast::aws
