// Parses the guard's routes and matches paths against them.
#include "guard/routes.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/lock_name.h"
#include "common/base/text.h"

namespace holdfast::guard {
namespace {

using Segments = std::vector<std::string>;

Segments SplitPath(std::string_view path) {
  Segments segments;
  while (!path.empty()) {
    if (const std::string_view segment = CutAt(path, '/'); !segment.empty()) {
      segments.push_back(KeyOfLockName(segment));
    }
  }
  return segments;
}

bool IsVariable(std::string_view segment) {
  return segment.starts_with('{') && segment.ends_with('}');
}

// Returns whether the pattern and the path match up to the length of the shorter one.
bool PrefixMatches(const Segments& pattern, const Segments& path) {
  const auto matches = [](const std::string& expected, const std::string& actual) {
    return IsVariable(expected) || expected == actual;
  };
  const auto ends =
      std::mismatch(pattern.begin(), pattern.end(), path.begin(), path.end(), matches);
  return ends.first == pattern.end() || ends.second == path.end();
}

// Replaces the pattern's variables in `lock`. Braces around anything else are kept, as in a Redis
// hash tag.
GuardedLock ExpandLock(std::string_view lock, const Segments& pattern, const Segments& path) {
  HF_CHECK(pattern.size() <= path.size(), "the path has a segment for each variable");
  GuardedLock expanded;
  while (!lock.empty()) {
    const auto variable =
        std::find_if(pattern.begin(), pattern.end(), [&](const std::string& segment) {
          return IsVariable(segment) && lock.starts_with(segment);
        });
    if (variable != pattern.end()) {
      const std::string& value = *(path.begin() + (variable - pattern.begin()));
      expanded.key += value;
      expanded.verbatim += value;
      lock.remove_prefix(variable->size());
    } else {
      const std::string_view text = lock.substr(0, lock.find('{', 1));
      expanded.key += KeyOfLockName(text);
      expanded.verbatim += text;
      lock.remove_prefix(text.size());
    }
  }
  return expanded;
}

}  // namespace

Result<Routes> Routes::Parse(const std::vector<std::string>& texts) {
  Routes routes;
  for (const std::string& text : texts) {
    std::string_view lock = text;
    const std::string_view path = Trim(CutAt(lock, '='));
    Route route{SplitPath(path), std::string(Trim(lock))};
    const bool has_valid_segments =
        std::all_of(route.path.begin(), route.path.end(), [](const std::string& segment) {
          return IsVariable(segment) || segment.find_first_of("{}*?") == std::string::npos;
        });
    if (!path.starts_with('/') || text.find('=') == std::string::npos || !has_valid_segments) {
      return InvalidArgument("route", "/PATH=LOCK, where {name} stands for a whole segment",
                             "cannot parse the route " + text);
    }
    routes.routes_.push_back(std::move(route));
  }
  return routes;
}

Result<GuardedLock> Routes::FindLock(std::string_view target) const {
  if (!target.starts_with('/') || target.find('#') != std::string_view::npos) {
    return InvalidArgument("path", "",
                           "the path of a write must begin with / and must not contain #");
  }
  const Segments path = SplitPath(CutAt(target, '?'));
  for (const std::string& segment : path) {
    const std::string name = segment.substr(0, segment.find(';'));
    if (name == "." || name == ".." || segment.find_first_of("/\\") != std::string::npos ||
        segment.find('\0') != std::string::npos) {
      return InvalidArgument("path", "",
                             "the path of a write must not contain a . or .. segment, an escaped "
                             "slash or a zero byte");
    }
  }
  if (routes_.empty() && !path.empty()) {
    const std::string key = fmt::format("{}", fmt::join(path, "/"));
    return GuardedLock{key, key};
  }
  for (const Route& route : routes_) {
    if (route.path.size() <= path.size() && PrefixMatches(route.path, path)) {
      return ExpandLock(route.lock, route.path, path);
    }
  }
  return NotFoundError("this path matches no --route of the guard");
}

bool Routes::HasOtherLocksBelow(std::string_view target) const {
  const Result<GuardedLock> own = FindLock(target);
  HF_CHECK(own.ok(), "the target has a route");
  const Segments path = SplitPath(CutAt(target, '?'));
  for (const Route& route : routes_) {
    if (!PrefixMatches(route.path, path)) {
      continue;
    }
    if (route.path.size() <= path.size()) {
      break;  // This is the target's own route, and it takes all the remaining paths below.
    }
    Segments below = route.path;
    std::copy(path.begin(), path.end(), below.begin());
    if (!route.lock.empty() && ExpandLock(route.lock, route.path, below).key != own->key) {
      return true;
    }
  }
  return false;
}

}  // namespace holdfast::guard
