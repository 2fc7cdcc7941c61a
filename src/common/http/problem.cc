// Maps errors to HTTP problems, and writes problems as JSON.
#include "common/http/problem.h"

#include <algorithm>

#include <absl/strings/ascii.h>

#include "common/base/overloaded.h"
#include "common/base/text.h"
#include "common/json/writer.h"

namespace holdfast::http {
namespace {

struct ErrorMapping {
  int status;
  const char* reason;
  // The delay after which a retry may succeed; empty if a retry would not help.
  const char* retry_after = "";
};

// Clients treat every 5xx except 503 as an unknown outcome, so only defects and unknown outcomes
// get one. The reasons and delays are those of holdfast.v1.Problem.
ErrorMapping MapErrorCode(ErrorCode code) {
  switch (code) {
    case ErrorCode::kInvalidArgument:
      return {400, "INVALID_ARGUMENT"};
    case ErrorCode::kUnauthenticated:
      return {401, "UNAUTHENTICATED"};
    case ErrorCode::kPermissionDenied:
      return {403, "PERMISSION_DENIED"};
    case ErrorCode::kNotFound:
      return {404, "NOT_FOUND"};
    case ErrorCode::kAlreadyExists:
      return {409, "ALREADY_EXISTS"};
    case ErrorCode::kUnsupported:
      return {409, "FAILED_PRECONDITION"};
    case ErrorCode::kOverloaded:
      return {429, "OVERLOADED", "0.100s"};
    case ErrorCode::kUnavailable:
    case ErrorCode::kBusy:
    case ErrorCode::kDiskFull:
      return {503, "UNAVAILABLE", "0.500s"};
    case ErrorCode::kUnknownOutcome:
    case ErrorCode::kDeadlineExceeded:
      return {500, "UNKNOWN_OUTCOME"};
    case ErrorCode::kCorrupt:
    case ErrorCode::kIo:
    case ErrorCode::kInternal:
      break;
  }
  return {500, "INTERNAL"};
}

// Returns the words of a reason in lower case, joined by `separator`.
std::string JoinWords(const std::string& reason, char separator) {
  std::string words = Lower(reason);
  std::replace(words.begin(), words.end(), '_', separator);
  return words;
}

std::string DefaultTitle(const std::string& reason) {
  std::string title = JoinWords(reason, ' ');
  if (!title.empty()) {
    title.front() = absl::ascii_toupper(static_cast<unsigned char>(title.front()));
  }
  return title;
}

}  // namespace

Problem& Problem::Add(std::string name, std::string text) {
  if (!text.empty()) {
    extensions.emplace_back(std::move(name), std::move(text));
  }
  return *this;
}

std::string ProblemJson(const Problem& problem) {
  json::JsonWriter out(json::ShortEscapes::kAll);
  const auto write_text = [&out](const std::string& text) {
    out.String(json::ReplaceInvalidUtf8(text, json::Replacement::kPerSequence));
  };
  const auto write_list = [&](const std::vector<std::string>& texts) {
    out.BeginArray();
    std::ranges::for_each(texts, write_text);
    out.EndArray();
  };
  out.BeginObject();
  out.Name("type");
  write_text(problem.type.empty() ? "urn:problem-type:holdfast:" + JoinWords(problem.reason, '-')
                                  : problem.type);
  out.Name("title");
  write_text(problem.title.empty() ? DefaultTitle(problem.reason) : problem.title);
  out.Name("status");
  out.Integer(problem.status);
  out.Name("detail");
  write_text(problem.detail);
  out.Name("reason");
  write_text(problem.reason);
  for (const auto& [name, value] : problem.extensions) {
    out.Name(name);
    std::visit(Overloaded{write_text, write_list}, value);
  }
  out.EndObject();
  return out.Take();
}

Problem ProblemFromError(const Error& error, int status) {
  const ErrorMapping mapping = MapErrorCode(error.code);
  Problem problem{status == 0 ? mapping.status : status, mapping.reason, error.message};
  problem.Add("field", error.field).Add("limit", error.limit);
  problem.Add("retry_after", mapping.retry_after);
  return problem;
}

HttpResponse ProblemResponse(const Error& error, int status) {
  const Problem problem = ProblemFromError(error, status);
  HttpResponse response{
      .status = problem.status, .body = ProblemJson(problem), .content_type = kProblemContentType};
  if (*MapErrorCode(error.code).retry_after != '\0') {
    response.AddField("Retry-After", "1");  // The field takes whole seconds.
  }
  if (response.status == 401) {
    response.AddField("WWW-Authenticate", "Bearer");
  }
  return response;
}

HttpResponse WrongMethodResponse(std::string_view path, const std::string& allowed) {
  HttpResponse response = ProblemResponse(
      InvalidArgument("method", allowed, std::string(path) + " accepts only " + allowed), 405);
  response.AddField("Allow", allowed);
  return response;
}

HttpResponse NotJsonResponse() {
  return ProblemResponse(
      InvalidArgument("content-type", "application/json", "the body must be application/json"),
      415);
}

}  // namespace holdfast::http
