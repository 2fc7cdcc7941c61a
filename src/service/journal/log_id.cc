#include "service/journal/log_id.h"

#include <algorithm>

#include <fmt/core.h>

#include "common/base/errors.h"

namespace holdfast::journal {
namespace {

constexpr std::ptrdiff_t kServiceBytes = 8;
constexpr std::size_t kServiceTagDigits = 8;

}  // namespace

Id128 NextLogId(const Id128& previous, const Id128& random) {
  Id128 next = random;
  if (!IsZero(previous)) {
    std::copy_n(previous.begin(), kServiceBytes, next.begin());
  }
  return next;
}

bool IsSameService(const Id128& a, const Id128& b) {
  return std::equal(a.begin(), a.begin() + kServiceBytes, b.begin());
}

std::string ServiceTagOf(const Id128& log_id) {
  return ToHex(log_id).substr(0, kServiceTagDigits);
}

Status CheckSameService(const Id128& of_backup, const Id128& present, const std::string& where) {
  return IsZero(present) || IsSameService(of_backup, present)
             ? Status()
             : OtherLogError(fmt::format("it has the tag {}, but {} has {}",
                                         ServiceTagOf(of_backup), where, ServiceTagOf(present)));
}

Error OtherLogError(const std::string& reason) {
  return InvalidArgument("SOURCE", "a backup of this service, or --accept-other-log",
                         "the backup belongs to another log: " + reason +
                             "; to restore it all the same, pass --accept-other-log");
}

}  // namespace holdfast::journal
