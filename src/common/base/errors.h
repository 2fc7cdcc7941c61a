// Named constructors of Error, one for each ErrorCode. holdfast/result.h says what each code means,
// and has InvalidArgument(), which also takes the offending field and its limit.
#pragma once

#include <cerrno>
#include <string>
#include <system_error>
#include <utility>

#include "holdfast/result.h"

namespace holdfast {

// For a code that is known only at run time.
inline Error MakeError(ErrorCode code, std::string message) {
  return Error{code, std::move(message), {}, {}};
}

inline Error NotFoundError(std::string message) {
  return MakeError(ErrorCode::kNotFound, std::move(message));
}
inline Error AlreadyExistsError(std::string message) {
  return MakeError(ErrorCode::kAlreadyExists, std::move(message));
}
inline Error UnauthenticatedError(std::string message) {
  return MakeError(ErrorCode::kUnauthenticated, std::move(message));
}
inline Error PermissionDeniedError(std::string message) {
  return MakeError(ErrorCode::kPermissionDenied, std::move(message));
}
inline Error OverloadedError(std::string message) {
  return MakeError(ErrorCode::kOverloaded, std::move(message));
}
inline Error UnavailableError(std::string message) {
  return MakeError(ErrorCode::kUnavailable, std::move(message));
}
inline Error UnknownOutcomeError(std::string message) {
  return MakeError(ErrorCode::kUnknownOutcome, std::move(message));
}
inline Error DeadlineExceededError(std::string message) {
  return MakeError(ErrorCode::kDeadlineExceeded, std::move(message));
}
inline Error BusyError(std::string message) {
  return MakeError(ErrorCode::kBusy, std::move(message));
}
inline Error DiskFullError(std::string message) {
  return MakeError(ErrorCode::kDiskFull, std::move(message));
}
inline Error CorruptError(std::string message) {
  return MakeError(ErrorCode::kCorrupt, std::move(message));
}
inline Error IoError(std::string message) {
  return MakeError(ErrorCode::kIo, std::move(message));
}
inline Error UnsupportedError(std::string message) {
  return MakeError(ErrorCode::kUnsupported, std::move(message));
}
inline Error InternalError(std::string message) {
  return MakeError(ErrorCode::kInternal, std::move(message));
}

// Describes the system call that has just failed, as in "cannot open /a/b: Permission denied".
// `action` is the part after "cannot".
inline Error ErrnoError(const std::string& action) {
  const int number = errno;
  return MakeError(
      number == EACCES || number == EPERM ? ErrorCode::kPermissionDenied : ErrorCode::kIo,
      "cannot " + action + ": " + std::generic_category().message(number));
}

}  // namespace holdfast
