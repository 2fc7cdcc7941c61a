// Finds every path that a request can change, and the lock that guards those paths.
#include "guard/required_lock.h"

#include <algorithm>
#include <initializer_list>
#include <map>
#include <set>
#include <string_view>
#include <vector>

#include "common/base/errors.h"
#include "common/base/lock_name.h"
#include "common/base/text.h"

namespace holdfast::guard {
namespace {

using Names = std::initializer_list<std::string_view>;
using LocksByKey = std::map<std::string, GuardedLock>;

// A path that the request can change.
struct WrittenPath {
  std::string path;
  // Whether everything below the path can change too.
  bool is_recursive = false;
};

bool IsOneOf(std::string_view name, Names names) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

// Returns the values of the headers with these names, which are in lower case. An underscore counts
// as a hyphen, because CGI and its descendants give both the same name.
std::vector<std::string> HeaderValues(const MessageHead& head, Names names) {
  std::vector<std::string> values;
  for (const auto& [name, value] : head.fields) {
    std::string normalized = Lower(name);
    std::replace(normalized.begin(), normalized.end(), '_', '-');
    if (IsOneOf(normalized, names) && !value.empty()) {
      values.push_back(value);
    }
  }
  return values;
}

// Returns, in lower case, each method that writes and that the service might carry out. WebDAV's
// PROPFIND (RFC 4918), REPORT (RFC 3253) and SEARCH (RFC 5323) only read.
std::set<std::string> WriteMethods(const std::string& method, std::string_view target,
                                   const MessageHead& head) {
  std::vector<std::string> overrides =
      HeaderValues(head, {"x-http-method-override", "x-http-method", "x-method-override"});
  for (CutAt(target, '?'); !target.empty();) {
    std::string_view parameter = CutAt(target, '&');
    if (KeyOfLockName(CutAt(parameter, '=')) == "_method" && !parameter.empty()) {
      overrides.push_back(KeyOfLockName(parameter));  // This decodes %XX.
    }
  }
  std::set<std::string> methods;
  if (!IsOneOf(method, {"GET", "HEAD", "OPTIONS", "PROPFIND", "REPORT", "SEARCH"})) {
    methods.insert(Lower(method));
  }
  for (std::string_view list : overrides) {
    while (!list.empty()) {
      if (std::string name = Lower(Trim(CutAt(list, ',')));
          !IsOneOf(name, {"get", "head", "options", "propfind", "report", "search"})) {
        methods.insert(std::move(name));
      }
    }
  }
  return methods;
}

// WebDAV's DELETE and MOVE act on a whole collection, with or without a Depth header (RFC 4918,
// 9.6.1 and 9.9.2). The depth of a COPY is that of its source, which it only reads.
bool IsRecursive(const std::set<std::string>& methods, const MessageHead& head) {
  const std::vector<std::string> depths = HeaderValues(head, {"depth"});
  const bool has_depth = std::any_of(depths.begin(), depths.end(),
                                     [](const std::string& depth) { return depth != "0"; });
  return std::any_of(methods.begin(), methods.end(), [&](const std::string& method) {
    return IsOneOf(method, {"delete", "move"}) || (has_depth && method != "copy");
  });
}

// Returns the path of "//HOST/PATH".
std::string PathAfterHost(std::string_view reference) {
  const std::size_t end = reference.find_first_of("/?#\\", 2);
  return end == std::string_view::npos ? "/" : std::string(reference.substr(end));
}

// Returns the path of an HTTP URL, and anything else as it is. The host is ignored, because the
// guard cannot know all the names of its service.
std::string PathOfUrl(std::string_view url) {
  const std::string lower = Lower(url);
  return lower.starts_with("http://") || lower.starts_with("https://")
             ? PathAfterHost(url.substr(url.find("//")))
             : std::string(url);
}

// Adds the lock of the path to `locks`, unless it has none.
Status AddLockOf(const Routes& routes, const WrittenPath& written, LocksByKey& locks) {
  const Result<GuardedLock> lock = routes.FindLock(written.path);
  if (!lock.ok()) {
    return lock.error();
  }
  if (written.is_recursive && routes.HasOtherLocksBelow(written.path)) {
    return PermissionDeniedError(
        "paths below this one are guarded by other locks; change them one at a time");
  }
  if (!lock->key.empty()) {
    locks.emplace(lock->key, *lock);
  }
  return {};
}

// Like AddLockOf, but also for a service that takes the first segment of "//a/b" for a host.
Status AddLocksOf(const Routes& routes, const WrittenPath& written, LocksByKey& locks) {
  Status added = AddLockOf(routes, written, locks);
  if (!added.ok() || !written.path.starts_with("//") || routes.empty()) {
    return added;
  }
  added = AddLockOf(routes, {PathAfterHost(written.path), written.is_recursive}, locks);
  return added.ok() || added.error().code == ErrorCode::kNotFound ? Status() : added;
}

// Like AddLocksOf, for a header that may have nothing to do with what the service writes. Its value
// counts only if it is a path that a route guards.
Status AddRoutedLocksOf(const Routes& routes, const WrittenPath& written, LocksByKey& locks) {
  if (routes.empty()) {
    return {};
  }
  const Status added = AddLocksOf(routes, written, locks);
  return added.ok() || added.error().code == ErrorCode::kPermissionDenied ? added : Status();
}

}  // namespace

Result<GuardedLock> RequiredLock(const Routes& routes, const std::string& method,
                                 const std::string& target, const MessageHead& head) {
  const std::set<std::string> methods = WriteMethods(method, target, head);
  if (methods.empty()) {
    return GuardedLock();
  }
  if (!HeaderValues(head, {"x-amz-rename-source", "x-ms-rename-source"}).empty()) {
    return InvalidArgument(
        "header", "",
        "the guard cannot tell which path a rename removes; copy and then delete instead");
  }
  LocksByKey locks;
  const bool has_destination = methods.contains("copy") || methods.contains("move");
  for (const std::string& url : HeaderValues(head, {"destination"})) {
    // Whatever is at the destination is deleted first (RFC 4918, 9.8.4 and 9.9.3).
    const WrittenPath written{PathOfUrl(url), true};
    const Status added = has_destination ? AddLocksOf(routes, written, locks)
                                         : AddRoutedLocksOf(routes, written, locks);
    if (!added.ok()) {
      return added.error().WithContext("Destination");
    }
  }
  // COPY only reads its source, so the fence is that of the destination if a lock guards that.
  LocksByKey source_locks;
  const bool only_reads_source = methods == std::set<std::string>{"copy"} && !locks.empty();
  LocksByKey& target_locks = only_reads_source ? source_locks : locks;
  const bool is_recursive = IsRecursive(methods, head);
  if (const Status added = AddLocksOf(routes, {target, is_recursive}, target_locks); !added.ok()) {
    return added.error();
  }
  for (const std::string& url : HeaderValues(head, {"x-original-url", "x-rewrite-url"})) {
    const Status added = AddRoutedLocksOf(routes, {PathOfUrl(url), is_recursive}, target_locks);
    if (!added.ok()) {
      return added.error();
    }
  }
  if (locks.size() > 1) {
    return PermissionDeniedError("the request changes paths that are guarded by the locks " +
                                 ReadableNameOfKey(locks.begin()->first) + " and " +
                                 ReadableNameOfKey(locks.rbegin()->first) +
                                 ", but a fence covers only one lock");
  }
  return locks.empty() ? GuardedLock() : std::move(locks.begin()->second);
}

}  // namespace holdfast::guard
