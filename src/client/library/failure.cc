#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "client/library/wire.h"
#include "holdfast/v1/types.pb.h"

namespace holdfast::client {
namespace {

// The numbers of gRPC statuses (grpc/status.h), which this file does not include.
enum GrpcCode {
  kInvalidArgument = 3,
  kNotFound = 5,
  kPermissionDenied = 7,
  kUnimplemented = 12,
  kUnauthenticated = 16,
};

bool FindProblem(const std::string& details, v1::Problem& problem) {
  v1::RpcStatus status;
  if (details.empty() || !status.ParseFromString(details)) {
    return false;
  }
  for (const google::protobuf::Any& detail : status.details()) {
    if (detail.type_url() == "type.googleapis.com/holdfast.v1.Problem") {
      return problem.ParseFromString(detail.value());
    }
  }
  return false;
}

Failure Final(ErrorCode code, const std::string& message) {
  return Failure{.kind = FailureKind::kFinal, .error = MakeError(code, message)};
}

Failure FromProblem(const v1::Problem& problem) {
  Failure failure = Final(ErrorCode::kInternal, problem.message());
  failure.error.field = problem.field();
  failure.error.limit = problem.limit();
  if (problem.has_retry_after()) {
    failure.retry_after =
        std::chrono::seconds(std::min<std::int64_t>(problem.retry_after().seconds(), 3600)) +
        std::chrono::nanoseconds(problem.retry_after().nanos());
  }
  const auto is = [&](FailureKind kind, ErrorCode code) {
    failure.kind = kind;
    failure.error.code = code;
    return failure;
  };
  switch (static_cast<int>(problem.code())) {
    case v1::Problem::INVALID_ARGUMENT:
      return is(FailureKind::kFinal, ErrorCode::kInvalidArgument);
    case v1::Problem::NOT_FOUND:
      return is(FailureKind::kFinal, ErrorCode::kNotFound);
    case v1::Problem::ALREADY_EXISTS:
      return is(FailureKind::kFinal, ErrorCode::kAlreadyExists);
    case v1::Problem::UNAUTHENTICATED:
      return is(FailureKind::kFinal, ErrorCode::kUnauthenticated);
    case v1::Problem::PERMISSION_DENIED:
      return is(FailureKind::kFinal, ErrorCode::kPermissionDenied);
    case v1::Problem::OVERLOADED:
      return is(FailureKind::kNothingDone, ErrorCode::kOverloaded);
    case v1::Problem::UNAVAILABLE:
      return is(FailureKind::kNothingDone, ErrorCode::kUnavailable);
    case v1::Problem::FAILED_PRECONDITION:
      return is(FailureKind::kFinal, ErrorCode::kUnsupported);
    default:  // UNKNOWN_OUTCOME, INTERNAL, and codes that this build does not know
      return is(FailureKind::kUnknown, ErrorCode::kUnknownOutcome);
  }
}

// Accepts only a plain number of milliseconds.
std::optional<Duration> ParseRetryHere(const std::string& text) {
  if (text.empty() || text.find_first_not_of("0123456789") != std::string::npos) {
    return std::nullopt;
  }
  std::int64_t millis = 0;
  for (const char digit : text) {
    millis = std::min(millis * 10 + (digit - '0'), ToMillis(AdviceWindow::kLengthMax));
  }
  return Millis(millis);
}

// A proxy without a route causes UNIMPLEMENTED too. Unless it has sent an HTTP page, it can be told
// from an older server only by a method that every supported release has.
bool IsUnimplementedAtProxy(const WireFailure& failure) {
  constexpr std::array kAlwaysImplemented = {
      "/Acquire",      "Locks/Renew", "/Release",  "/Cancel",      "/Watch",        "/Campaign",
      "/Proclaim",     "/Resign",     "/Observe",  "/Open",        "/KeepAlive",    "/Close",
      "/GetNamespace", "/RecordRun",  "/CheckRun", "/CheckPeriod", "/AcquireShared"};
  if (failure.message.ends_with(" does not implement this method")) {
    return false;  // Our own listeners say this.
  }
  return failure.message.find("http2 header with status") != std::string::npos ||
         std::any_of(kAlwaysImplemented.begin(), kAlwaysImplemented.end(),
                     [&](const char* name) { return failure.method.ends_with(name); });
}

}  // namespace

Failure Classify(const WireFailure& failure) {
  if (failure.is_connecting) {
    return {.kind = failure.sent ? FailureKind::kUnknown : FailureKind::kNothingDone,
            .error = MakeError(failure.sent ? ErrorCode::kUnknownOutcome : ErrorCode::kUnavailable,
                               failure.message),
            .is_connecting = true};
  }
  if (failure.has_new_token) {
    return {.kind = FailureKind::kNothingDone,
            .error = MakeError(ErrorCode::kUnauthenticated, failure.message)};
  }
  v1::Problem problem;
  if (FindProblem(failure.details, problem)) {
    Failure classified = FromProblem(problem);
    if (classified.kind != FailureKind::kFinal) {
      classified.retry_here = ParseRetryHere(failure.retry_here);
    }
    return classified;
  }
  if (!failure.sent) {
    return Failure{.kind = FailureKind::kNothingDone,
                   .error = MakeError(ErrorCode::kUnavailable, failure.message),
                   .unreachable = true};
  }
  switch (failure.grpc_code) {
    case kInvalidArgument:
      return Final(ErrorCode::kInvalidArgument, failure.message);
    case kNotFound:
      return Final(ErrorCode::kNotFound, failure.message);
    case kPermissionDenied:
      return Final(ErrorCode::kPermissionDenied, failure.message);
    case kUnimplemented:
      if (IsUnimplementedAtProxy(failure)) {
        return {.kind = FailureKind::kNothingDone,
                .error = MakeError(ErrorCode::kUnavailable,
                                   failure.message + " (the response is not from Holdfast)")};
      }
      // A gRPC server sends no message for a method that it does not know, so the text ends after
      // the endpoint.
      return Final(ErrorCode::kUnsupported,
                   failure.message.empty() || failure.message.ends_with(": ")
                       ? failure.message +
                             "the server does not have this method; it may run an older release"
                       : failure.message);
    case kUnauthenticated:
      return Final(ErrorCode::kUnauthenticated, failure.message);
    default:
      if (failure.message.ends_with("status: 407")) {  // gRPC has no code for a proxy's login.
        return Final(ErrorCode::kUnauthenticated, failure.message);
      }
      // Also RESOURCE_EXHAUSTED: without the service's own word it may mean that the answer was too
      // large.
      return Failure{.kind = FailureKind::kUnknown,
                     .error = MakeError(ErrorCode::kUnknownOutcome, failure.message)};
  }
}

}  // namespace holdfast::client
