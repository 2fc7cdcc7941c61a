// Carries the result of an asynchronous handler from any thread to the thread of a listener.
//
// The listener passes Setter() to the handler, and then calls TakeOrWait(). A handler that has
// finished by then costs no wake-up. The setter may outlive the listener.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "common/base/check.h"

namespace holdfast::front {

template <typename T>
class PendingResult {
 public:
  PendingResult() = default;
  // Once this has returned, the wake function is not running and is never called.
  ~PendingResult() { Take(); }
  PendingResult(const PendingResult&) = delete;
  PendingResult& operator=(const PendingResult&) = delete;

  // Returns the function that delivers the result. Any thread may call it, at most once.
  std::function<void(T)> Setter() const {
    return [state = state_](T result) {
      const std::lock_guard lock(state->mutex);
      HF_CHECK(!std::exchange(state->is_set, true), "a handler delivers one result");
      state->result.emplace(std::move(result));
      if (state->wake) {
        state->wake();
      }
    };
  }

  // Returns the result if it has been delivered. Otherwise it calls `begin_wait`, which returns the
  // function that the setter will call. Both run under a mutex, so they must not use this object.
  template <typename BeginWait>
  std::optional<T> TakeOrWait(BeginWait begin_wait) {
    const std::lock_guard lock(state_->mutex);
    if (!state_->result.has_value()) {
      state_->wake = begin_wait();
    }
    return std::exchange(state_->result, std::nullopt);
  }

  // Ends the wait, and returns the result if it has been delivered.
  std::optional<T> Take() {
    return TakeOrWait([] { return nullptr; });
  }

 private:
  struct State {
    std::mutex mutex;
    bool is_set = false;
    std::optional<T> result;
    std::function<void()> wake;
  };

  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace holdfast::front
