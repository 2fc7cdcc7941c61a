// Maps the path of a request to the name of the lock that guards it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "guard/guarded_lock.h"
#include "holdfast/result.h"

namespace holdfast::guard {

class Routes {
 public:
  // Each route is PATH=LOCK, such as /orders/{id}=orders/{id}, and also covers everything below
  // that path. The first matching route wins. Without any routes, a path is the name of its own
  // lock.
  static Result<Routes> Parse(const std::vector<std::string>& texts);

  // Returns the lock, whose key is empty if the route leaves the path unguarded. Returns
  // kNotFound if no route matches, and kInvalidArgument if a service might interpret the path as a
  // different one.
  Result<GuardedLock> FindLock(std::string_view target) const;

  // Returns whether a route maps a path below the target to a different lock than the target's.
  // FindLock must have succeeded for the target.
  bool HasOtherLocksBelow(std::string_view target) const;

  bool empty() const { return routes_.empty(); }

 private:
  struct Route {
    std::vector<std::string> path;
    std::string lock;
  };
  std::vector<Route> routes_;
};

}  // namespace holdfast::guard
