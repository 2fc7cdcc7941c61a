// The body of an HTTP error, which is the same in every program: a problem of RFC 9457.
// docs/reference/http.md describes the members.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "common/http/http_response.h"
#include "holdfast/result.h"

namespace holdfast::http {

inline constexpr const char* kProblemContentType = "application/problem+json";

struct Problem {
  using Value = std::variant<std::string, std::vector<std::string>>;

  int status = 500;
  // The stable code that programs compare, such as "INVALID_ARGUMENT".
  std::string reason = {};
  // The explanation for people. It may repeat the client's input, which need not be UTF-8.
  std::string detail = {};
  // If these are empty, they are derived from the reason:
  // "urn:problem-type:holdfast:invalid-argument" and "Invalid argument".
  std::string type = {};
  std::string title = {};
  // Further members, which follow the standard ones in this order. Each name must be new.
  std::vector<std::pair<std::string, Value>> extensions = {};

  // Adds a member, unless `text` is empty.
  Problem& Add(std::string name, std::string text);
};

// Returns the JSON of a problem. Every HTTP error body of the project comes from this function.
std::string ProblemJson(const Problem& problem);

// Describes an error with the status, reason and retry delay of the lock service's API. A `status`
// other than 0 replaces the one that belongs to the error's code.
Problem ProblemFromError(const Error& error, int status = 0);

// Returns the response with that problem, including Retry-After and WWW-Authenticate if they apply.
HttpResponse ProblemResponse(const Error& error, int status = 0);

// Returns the 405 for a path that accepts only the methods `allowed`, such as "GET, POST".
HttpResponse WrongMethodResponse(std::string_view path, const std::string& allowed);

// Returns the 415 for a body that should have been JSON.
HttpResponse NotJsonResponse();

}  // namespace holdfast::http
