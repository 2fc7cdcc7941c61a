#include "guard/routes.h"

#include <fmt/format.h>

#include "common/base/errors.h"
#include "common/base/lock_name.h"
#include "common/base/text.h"

namespace holdfast::fence {
namespace {

using Segments = std::vector<std::string>;

Segments SegmentsOf(std::string_view path) {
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

// Whether the segments that both have agree.
bool BeginAlike(const Segments& pattern, const Segments& path) {
  const auto fits = [](const std::string& wanted, const std::string& is) {
    return IsVariable(wanted) || wanted == is;
  };
  const auto ends = std::mismatch(pattern.begin(), pattern.end(), path.begin(), path.end(), fits);
  return ends.first == pattern.end() || ends.second == path.end();
}

// Braces around anything else stay, as in the hash tags of Redis.
std::string Filled(std::string_view lock, const Segments& pattern, const Segments& path) {
  std::string filled;
  while (!lock.empty()) {
    const auto variable =
        std::find_if(pattern.begin(), pattern.end(), [&](const std::string& segment) {
          return IsVariable(segment) && lock.starts_with(segment);
        });
    filled += variable == pattern.end() ? lock.substr(0, 1)
                                        : *(path.begin() + (variable - pattern.begin()));
    lock.remove_prefix(variable == pattern.end() ? 1 : variable->size());
  }
  return filled;
}

}  // namespace

Result<Routes> Routes::Parse(const std::vector<std::string>& texts) {
  Routes routes;
  for (const std::string& text : texts) {
    std::string_view lock = text;
    const std::string_view path = Trim(CutAt(lock, '='));
    Route route{SegmentsOf(path), std::string(Trim(lock))};
    const bool whole =
        std::all_of(route.path.begin(), route.path.end(), [](const std::string& segment) {
          return IsVariable(segment) || segment.find_first_of("{}*?") == std::string::npos;
        });
    if (!path.starts_with('/') || text.find('=') == std::string::npos || !whole) {
      return InvalidArgument("route", "/PATH=LOCK, where {name} stands for a whole segment",
                             "cannot read the route " + text);
    }
    routes.routes_.push_back(std::move(route));
  }
  return routes;
}

Result<std::string> Routes::LockOf(std::string_view target) const {
  if (!target.starts_with('/') || target.find('#') != std::string_view::npos) {
    return InvalidArgument("path", "", "the path of a write must begin with / and have no #");
  }
  const Segments path = SegmentsOf(CutAt(target, '?'));
  for (const std::string& segment : path) {
    const std::string name = segment.substr(0, segment.find(';'));
    if (name == "." || name == ".." || segment.find_first_of("/\\") != std::string::npos ||
        segment.find('\0') != std::string::npos) {
      return InvalidArgument(
          "path", "", "the path of a write may have no . or .. and no escaped slash or zero byte");
    }
  }
  if (routes_.empty() && !path.empty()) {
    return fmt::format("{}", fmt::join(path, "/"));
  }
  for (const Route& route : routes_) {
    if (route.path.size() <= path.size() && BeginAlike(route.path, path)) {
      return Filled(route.lock, route.path, path);
    }
  }
  return NotFoundError("no --route of the guard says which lock guards this path");
}

bool Routes::HasOtherLocksBelow(std::string_view target) const {
  const std::string own = *LockOf(target);
  const Segments path = SegmentsOf(CutAt(target, '?'));
  for (const Route& route : routes_) {
    if (!BeginAlike(route.path, path)) {
      continue;
    }
    if (route.path.size() <= path.size()) {
      break;  // This is the target's own route, and it takes all the remaining paths below.
    }
    Segments below = route.path;
    std::copy(path.begin(), path.end(), below.begin());
    if (!route.lock.empty() && Filled(route.lock, route.path, below) != own) {
      return true;
    }
  }
  return false;
}

}  // namespace holdfast::fence
