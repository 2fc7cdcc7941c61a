// The keys that sign requests to AWS, and the validation that is common to all of their sources.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>

#include "holdfast/result.h"

namespace holdfast::aws {

// The largest token file or document with credentials that is read.
inline constexpr std::size_t kDocumentBytesMax = std::size_t{64} << 10U;

struct Credentials {
  std::string key_id = {};
  std::string secret = {};
  std::string token = {};
  std::optional<std::chrono::system_clock::time_point> expires = {};
  // Names the origin in messages, as in "the container".
  std::string source = {};
};

// Returns the error with which every source fails. It is kUnavailable if the failure may pass by
// itself, so that a service manager starts the program again, and otherwise kUnauthenticated.
Error NoCredentialsError(const std::string& message, bool is_transient = false);

// Parses a time in the forms of ISO 8601 or of HTTP. A time without a zone is in UTC.
std::optional<std::chrono::system_clock::time_point> ParseExpiration(const std::string& text);

// Checks that the keys are complete, and sets their expiration unless that is empty.
Result<Credentials> ValidateCredentials(Credentials credentials, const std::string& expiration);

// Parses the JSON document that a credential process, a container or an instance returns, or
// reports why there is none. Only an error of `text` that is kUnavailable counts as transient.
// `token_name` is the member that has the session token.
Result<Credentials> ParseDocument(const Result<std::string>& text, const char* token_name,
                                  const std::string& source);

}  // namespace holdfast::aws
