#include "client/library/follow_stream.h"

#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "client/library/observe.h"
#include "client/library/wire.h"

namespace holdfast::client {
namespace {

std::optional<Transport::Event> TakeEvent(StreamInbox& inbox, const std::stop_token& stop,
                                          std::optional<Duration> wait) {
  std::unique_lock lock(inbox.mutex);
  const auto has_event = [&] { return !inbox.events.empty(); };
  if (wait.has_value() ? !inbox.changed.wait_for(lock, stop, *wait, has_event)
                       : !inbox.changed.wait(lock, stop, has_event)) {
    return std::nullopt;
  }
  Transport::Event event = std::move(inbox.events.front());
  inbox.events.pop_front();
  return event;
}

// Runs `task` on the background thread and waits for it.
template <typename Task>
auto OnThread(Runner& runner, const Task& task) {
  const auto packaged = std::make_shared<std::packaged_task<decltype(task())()>>(task);
  auto result = packaged->get_future();
  runner.Post([packaged] { (*packaged)(); });
  return result.get();
}

}  // namespace

Status FollowStream(Runner& runner, const std::function<RawRequest()>& make,
                    const std::function<Result<bool>(const std::string&)>& on_message,
                    Duration timeout, const std::stop_token& stop,
                    std::optional<StreamLimits> limits) {
  StreamRetry retry(runner.shared());  // Only the background thread uses it.
  const std::size_t endpoints = OnThread(runner, [&] { return runner.shared().endpoints.count(); });
  StreamDeadline deadline(timeout, limits, endpoints, runner.Now());
  while (true) {
    const auto inbox = std::make_shared<StreamInbox>();
    const RawRequest request = make();
    std::size_t endpoint = 0;
    const AttemptId stream = OnThread(runner, [&] {
      endpoint = retry.endpoint();
      return runner.OpenStream(retry.home().empty() ? endpoint : runner.Learn(retry.home()),
                               request, inbox);
    });
    auto event = TakeEvent(*inbox, stop, deadline.MessageWait());
    while (event.has_value() && event->kind == Transport::Event::Kind::kMessage) {
      deadline.OnMessage();
      const Result<bool> more = on_message(event->body);
      if (!more.ok() || !*more) {
        OnThread(runner, [&] { runner.CloseStream(stream); });
        return more.ok() ? Status() : Status(more.error());
      }
      OnThread(runner, [&] {
        retry.OnMessage();
        runner.ReadStream(stream);
      });
      event = TakeEvent(*inbox, stop, deadline.MessageWait());
    }
    if (!event.has_value()) {
      OnThread(runner, [&] { runner.CloseStream(stream); });
      if (stop.stop_requested()) {
        return {};
      }
      event.emplace().failure.message = "the server has sent nothing for too long";
    }
    const Failure failure = Classify(event->failure);
    auto next = OnThread(runner, [&] { return retry.OnEnd(endpoint, failure, runner.Now()); });
    if (next.has_value()) {
      next = deadline.OnEnd(failure, runner.Now(), *next);
    }
    if (!next.has_value()) {
      Error error = failure.error;
      if (error.code == ErrorCode::kUnknownOutcome) {
        error.code = ErrorCode::kUnavailable;  // A stream changes nothing.
      }
      return error;
    }
    std::unique_lock lock(inbox->mutex);
    inbox->changed.wait_for(lock, stop, *next - runner.Now(), [] { return false; });
    if (stop.stop_requested()) {
      return {};
    }
  }
}

}  // namespace holdfast::client
