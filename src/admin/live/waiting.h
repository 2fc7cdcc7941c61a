// How a command tells the operator what it does and what it waits for.
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::admin {

struct Notice {
  std::string text;
  std::vector<std::pair<std::string, std::string>> fields;  // They say the same to a script.
};
// It is called on the thread that runs the command.
using Notify = std::function<void(const Notice&)>;

// Paces a loop that polls. Not thread-safe.
class Pacer {
 public:
  explicit Pacer(Notify notify);

  // Sleeps for a moment. It shows a reason that has changed, but only every few seconds.
  void Pause(const std::string& reason);

 private:
  const Notify notify_;
  BootTime noticed_at_;
  std::string noticed_;
};

// Calls `why_not` until it returns an empty string. Fails with kDeadlineExceeded.
Status WaitUntil(const Notify& notify, Duration timeout,
                 const std::function<std::string()>& why_not);

}  // namespace holdfast::admin
