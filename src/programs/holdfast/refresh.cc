#include "programs/holdfast/refresh.h"

#include <condition_variable>
#include <mutex>
#include <stop_token>

#include <unistd.h>

#include "client/connect/service.h"
#include "client/exec/signals.h"

namespace holdfast::cli {
namespace {

constexpr Duration kShortestInterval = Millis(100);

int Refresh(const Invocation& invocation, SignalWatch& signals, client::Client& client,
            Duration interval, const std::function<Result<Object>(client::Client&)>& look) {
  std::stop_source stop;
  std::mutex mutex;
  std::condition_variable_any never;
  const SignalWatch::Scope on_signal(signals, [&](int) { stop.request_stop(); });
  while (!stop.stop_requested()) {
    const Result<Object> answer = look(client);
    if (!answer.ok()) {
      return Fail(invocation, answer.error());
    }
    ClearScreen();
    Print(invocation.format, *answer);
    std::unique_lock lock(mutex);
    never.wait_for(lock, stop.get_token(), interval, [] { return false; });
  }
  return kDone;
}

}  // namespace

void AddRefreshOptions(Verb& verb, RefreshOptions& options) {
  verb.Time("--interval", options.interval, "Time between refreshes (2s)")
      .Flag("--once", options.once, "Print once and exit");
}

int ShowAndRefresh(const Invocation& invocation, const RefreshOptions& options,
                   const std::function<Result<Object>(client::Client&)>& look) {
  const Duration interval = options.interval.value_or(Seconds(2));
  if (interval < kShortestInterval) {
    return Fail(invocation, InvalidArgument("interval", "at least 100ms", "interval is too short"));
  }
  if (!options.once && invocation.format == Format::kText && isatty(STDOUT_FILENO) != 0) {
    SignalWatch signals;
    const int code = WithClient(invocation, [&](client::Client& client) {
      return Refresh(invocation, signals, client, interval, look);
    });
    signals.PassOn();
    return code;
  }
  return WithClient(invocation, [&](client::Client& client) {
    const Result<Object> answer = look(client);
    if (!answer.ok()) {
      return Fail(invocation, answer.error());
    }
    Print(invocation.format, *answer);
    return static_cast<int>(kDone);
  });
}

}  // namespace holdfast::cli
