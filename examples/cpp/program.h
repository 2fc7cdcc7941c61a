// What the example programs share: a fenced write, an orderly end by Ctrl-C or SIGTERM, and a line
// about what went wrong.
#pragma once

#include <chrono>
#include <condition_variable>
#include <csignal>
#include <functional>
#include <iostream>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>

#include <holdfast/client.h>
#include <holdfast/fenced_file.h>
#include <pthread.h>

enum class Stored { kYes, kOldToken, kFailed };

// It is the file's token check, not the lock, that rejects a writer who was paused.
inline Stored AppendLine(const std::string& path, const holdfast::client::Work& work,
                         const std::string& line) {
  const holdfast::Fence fence{work.fencing_token(), work.resource()};
  const holdfast::FencedWrite write = holdfast::FencedFile(path).Append(fence.Text(), line + "\n");
  if (write.written() || write.check.verdict == holdfast::FenceVerdict::kStale) {
    return write.written() ? Stored::kYes : Stored::kOldToken;
  }
  std::cerr << path << ": " << (write.error ? write.error.message() : write.check.Explanation())
            << "\n";
  return Stored::kFailed;
}

// Turns Ctrl-C and SIGTERM into a stop token. Create it before the client, so that the client's
// threads inherit the blocked signals.
class StopSignals {
 public:
  StopSignals() {
    sigemptyset(&signals_);
    sigaddset(&signals_, SIGINT);
    sigaddset(&signals_, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &signals_, nullptr);
    thread_ = std::thread([this] {
      int signal = 0;
      sigwait(&signals_, &signal);
      stop_.request_stop();
    });
  }
  ~StopSignals() {
    pthread_kill(thread_.native_handle(), SIGTERM);  // Wakes the thread if no signal has arrived.
    thread_.join();
  }
  StopSignals(const StopSignals&) = delete;
  StopSignals& operator=(const StopSignals&) = delete;

  std::stop_token token() const { return stop_.get_token(); }

 private:
  sigset_t signals_{};
  std::stop_source stop_;
  std::thread thread_;
};

// Sleeps for `time`, or until a stop is requested.
inline void Pause(const std::stop_token& stop, std::chrono::nanoseconds time) {
  std::mutex mutex;
  std::condition_variable_any changed;
  std::unique_lock lock(mutex);
  changed.wait_for(lock, stop, time, [] { return false; });
}

// Prints the error and what to do about it, and returns the exit code.
inline int Explain(const holdfast::Error& error) {
  using holdfast::ErrorCode;
  const bool wrong =
      error.code == ErrorCode::kInvalidArgument || error.code == ErrorCode::kNotFound;
  std::cerr << error.message
            << (wrong ? ": see docs/reference/semantics.md for the allowed values" : "")
            << std::endl;
  return wrong ? 64 : 69;
}

// Prints why a lock has ended, and returns the exit code: 0 if it was held until its release.
inline int Explain(const holdfast::client::LockUpdate& end) {
  using holdfast::client::LockState;
  if (end.state == LockState::kReleased) {
    return 0;
  }
  if (end.state == LockState::kLost) {
    std::cerr << "lost the lock: " << Name(end.cause) << std::endl;
    return 76;
  }
  if (end.error.has_value()) {
    return Explain(*end.error);
  }
  std::cerr << "not acquired: " << (end.refusal ? Name(end.refusal->code) : Name(end.cause));
  if (end.refusal && end.refusal->holder) {
    std::cerr << ", " << end.refusal->holder->owner << " holds it: retry later";
  }
  std::cerr << std::endl;
  return 75;
}

// Prints a warning as soon as no server responds. The client keeps trying until the call times out.
class UnreachableWarner : public holdfast::client::Metrics {
 public:
  void OnAttempt(const holdfast::client::Attempt& attempt) override {
    using holdfast::client::AttemptEnd;
    const bool silent =
        attempt.end == AttemptEnd::kNothingDone || attempt.end == AttemptEnd::kUnknown;
    if (silent && !silent_) {
      std::cerr << "no response from " << attempt.endpoint
                << ": is `holdfast server` running there?" << std::endl;
    }
    silent_ = silent;
  }
  void OnUnknownOutcome(std::string_view) override {}
  void OnHold(const holdfast::client::LockUpdate&) override {}
  void OnSession(const holdfast::client::SessionUpdate&) override {}

 private:
  bool silent_ = false;
};

// Returns null if the endpoint is not valid.
inline std::unique_ptr<holdfast::client::Client> Connect(const std::string& endpoint) {
  holdfast::client::ClientOptions options;
  options.endpoints = {endpoint};
  options.metrics = std::make_shared<UnreachableWarner>();
  auto client = holdfast::client::Client::Create(options);
  if (!client.ok()) {
    std::cerr << client.error().message << std::endl;
    return nullptr;
  }
  return std::move(*client);
}

// Like Client::RunWhileHeld, but a signal cancels the acquire or asks the work to stop.
inline holdfast::client::LockUpdate RunWhileHeld(
    holdfast::client::Client& client, const holdfast::client::LockGoal& goal,
    const StopSignals& signals, const std::function<void(holdfast::client::Work&)>& work) {
  const auto hold = client.Lock(goal);
  const std::stop_callback stop(signals.token(), [&] { hold->Release(); });
  hold->WaitUntilAcquired();
  if (auto begun = hold->BeginWork()) {
    work(*begun);
  }
  hold->Release();
  return hold->WaitUntilOver();
}
