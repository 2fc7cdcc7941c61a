#include "service/core/inspection/messages.h"

#include "common/base/lock_name.h"
#include "service/core/checks.h"
#include "service/core/inspection/text_filter.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

Status CheckSearch(const Search& search) {
  return First({search.only_namespace.empty() ? Status() : ValidateNamespace(search.only_namespace),
                CheckRange(search.page_size, 0, kListPageMax, "page_size"),
                TextFilter::Check(search.contains)});
}

Status CheckHost(const std::string& host) {
  constexpr std::size_t kHostBytesMax = 255;
  return CheckText(host, kHostBytesMax, "host");
}

}  // namespace

Status Check(const SearchLocks& query) {
  if (query.session_number != 0 && query.order != LockOrder::kAge) {
    return InvalidArgument("order", "AGE", "the locks of a session can be listed only by age");
  }
  const Result<std::string> prefix = ParseLockPrefix(query.prefix);
  return First({CheckSearch(query), prefix.ok() ? Status() : Status(prefix.error()),
                CheckText(query.owner, kOwnerBytesMax, "owner"), CheckHost(query.host)});
}

Status Check(const ListWaits& query) {
  return First({CheckSearch(query), CheckHost(query.host)});
}

Status Check(const ListSessions& query) {
  const std::string& fingerprint = query.fingerprint;
  if (!fingerprint.empty() &&
      (fingerprint.size() != Fingerprint(Id128{}).size() ||
       fingerprint.find_first_not_of("0123456789abcdef") != std::string::npos)) {
    return InvalidArgument("session_fp", "12 lower-case hexadecimal digits",
                           "session_fp is not a fingerprint");
  }
  return First({CheckSearch(query), CheckText(query.owner, kOwnerBytesMax, "owner")});
}

}  // namespace holdfast::core
