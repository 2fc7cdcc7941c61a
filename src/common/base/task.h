// Coroutines for state machines that are written as functions. They have no threads, clocks or I/O
// of their own: the code that fulfils a Promise drives them. All of them must run on one thread.
#pragma once

#include <coroutine>
#include <cstddef>
#include <exception>
#include <list>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace holdfast {

// The result type of a task that returns nothing.
struct Done {};

// A task starts when its function is called, so several can run concurrently until each is awaited.
// Destroying a task cancels it where it waits. Arguments that are passed by reference must outlive
// it.
template <typename T = Done>
class [[nodiscard]] Task {
 public:
  struct promise_type;  // NOLINT(readability-identifier-naming): the language's name
  using Handle = std::coroutine_handle<promise_type>;

  struct HandOver : std::suspend_always {
    std::coroutine_handle<> await_suspend(Handle self) const noexcept {
      return self.promise().waiter;
    }
  };
  struct promise_type {  // NOLINT(readability-identifier-naming)
    // Without a constructor, the coroutine's arguments would initialize the members.
    promise_type() = default;
    Task get_return_object() { return Task(Handle::from_promise(*this)); }
    static std::suspend_never initial_suspend() { return {}; }
    static HandOver final_suspend() noexcept { return {}; }
    void return_value(T result) { value.emplace(std::move(result)); }
    static void unhandled_exception() { std::terminate(); }

    std::optional<T> value;
    std::coroutine_handle<> waiter = std::noop_coroutine();
  };

  Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, {})) {}
  Task& operator=(Task&&) = delete;
  ~Task() {
    if (handle_) {
      handle_.destroy();
    }
  }

  bool done() const { return handle_.done(); }
  // May be called once, after the task has finished.
  T Take() { return std::move(*handle_.promise().value); }

  struct Awaiter {
    bool await_ready() const { return handle.done(); }
    void await_suspend(std::coroutine_handle<> waiter) const { handle.promise().waiter = waiter; }
    T await_resume() const { return std::move(*handle.promise().value); }
    Handle handle;
  };
  Awaiter operator co_await() const { return {handle_}; }

 private:
  explicit Task(Handle handle) : handle_(handle) {}
  Handle handle_;
};

// A value that arrives later. Copies refer to the same promise.
template <typename T = Done>
class Promise {
 public:
  // May be called once.
  Task<T> Wait() const { return WaitFor(state_); }

  // The waiting task resumes within this call. Only the first value counts.
  void Keep(T value = {}) const {
    if (!state_->value.has_value()) {
      state_->value.emplace(std::move(value));
      std::exchange(state_->waiter, std::noop_coroutine()).resume();
    }
  }

 private:
  struct State {
    std::optional<T> value;
    std::coroutine_handle<> waiter = std::noop_coroutine();
  };
  struct Awaiter {
    bool await_ready() const { return state->value.has_value(); }
    void await_suspend(std::coroutine_handle<> waiter) const { state->waiter = waiter; }
    void await_resume() const {}
    State* state;
  };
  struct Withdraw {
    void operator()(State* state) const { state->waiter = std::noop_coroutine(); }
  };

  static Task<T> WaitFor(std::shared_ptr<State> state) {
    const std::unique_ptr<State, Withdraw> if_cancelled(state.get());
    const Awaiter kept{state.get()};
    co_await kept;
    co_return std::move(*state->value);
  }

  std::shared_ptr<State> state_ = std::make_shared<State>();
};

// Returns the results in the order of the tasks.
template <typename T>
Task<std::vector<T>> All(const std::vector<Task<T>>& tasks) {
  std::vector<T> results;
  for (const Task<T>& task : tasks) {
    T result = co_await task;
    results.push_back(std::move(result));
  }
  co_return results;
}

// Owns tasks that nobody awaits. Destroying the group cancels those that still run.
class TaskGroup {
 public:
  void Add(Task<>&& task) {
    if (task.done()) {
      return;
    }
    if (tasks_.size() >= tidy_at_) {
      tidy_at_ = 2 * running() + kTidyMin;
    }
    tasks_.push_back(std::move(task));
  }
  std::size_t running() {
    tasks_.remove_if([](const Task<>& task) { return task.done(); });
    return tasks_.size();
  }

 private:
  static constexpr std::size_t kTidyMin = 16;
  std::list<Task<>> tasks_;
  std::size_t tidy_at_ = kTidyMin;
};

}  // namespace holdfast
