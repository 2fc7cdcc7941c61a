#include "common/cmdline/exit_code.h"

namespace holdfast::cli {

const char* Meaning(ExitCode code) {
  switch (code) {
    case kDone:
      return "done";
    case kFailed:
      return "a check or an assertion failed";
    case kUsage:
      return "invalid request or usage; the message names the field and its limit";
    case kDamaged:
      return "stored data is damaged";
    case kUnavailable:
      return "temporarily unavailable; nothing was changed";
    case kDefect:
      return "internal error in Holdfast";
    case kOutcomeUnknown:
      return "outcome unknown; the message shows how to retry safely";
    case kNotAcquired:
      return "not acquired or not done; the output gives the reason";
    case kOwnershipLost:
      return "the lease, session or token is no longer current";
    case kNotPermitted:
      return "not authenticated or not permitted";
  }
  return "";
}

ExitCode ExitCodeOf(const Error& error) {
  switch (error.code) {
    case ErrorCode::kInvalidArgument:
    case ErrorCode::kNotFound:
    case ErrorCode::kAlreadyExists:
    case ErrorCode::kUnsupported:
      return kUsage;
    case ErrorCode::kUnauthenticated:
    case ErrorCode::kPermissionDenied:
      return kNotPermitted;
    case ErrorCode::kOverloaded:
    case ErrorCode::kUnavailable:
    case ErrorCode::kDeadlineExceeded:
    case ErrorCode::kBusy:
    case ErrorCode::kDiskFull:
    case ErrorCode::kIo:
      return kUnavailable;
    case ErrorCode::kUnknownOutcome:
      return kOutcomeUnknown;
    case ErrorCode::kCorrupt:
      return kDamaged;
    case ErrorCode::kInternal:
      break;
  }
  return kDefect;
}

}  // namespace holdfast::cli
