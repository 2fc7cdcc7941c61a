// Which lock guards which path.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::fence {

class Routes {
 public:
  // Each is PATH=LOCK, such as /orders/{id}=orders/{id}, and holds for all below that path too. The
  // first that fits counts. Without any, a path is the name of its lock.
  static Result<Routes> Parse(const std::vector<std::string>& texts);

  // Empty: a route says that none does. kNotFound: no route fits. kInvalidArgument: a service might
  // take the path for another one.
  Result<std::string> LockOf(std::string_view target) const;

  // Whether a route gives a path below the target another lock than the target's own. LockOf must
  // have succeeded for it.
  bool HasOtherLocksBelow(std::string_view target) const;

  bool empty() const { return routes_.empty(); }

 private:
  struct Route {
    std::vector<std::string> path;
    std::string lock;
  };
  std::vector<Route> routes_;
};

}  // namespace holdfast::fence
