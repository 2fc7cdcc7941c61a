// The methods of RespConnection that deliver the messages of Redis channels. Each subscription has
// a watch, so messages come from the committed log, on every node and through agents.
#include "common/base/lock_name.h"
#include "service/front/resp/resp_connection.h"
#include "service/rights/rights.h"

namespace holdfast::resp {
namespace {

constexpr Duration kChannelRetryDelay = Seconds(1);

}  // namespace

// Opens and closes watches until they match the subscriptions.
void RespConnection::UpdateChannelWatches() {
  const auto& subscriptions = redis_->state().subscriptions().all();
  std::erase_if(channel_watches_, [&](const auto& entry) {
    const bool has_ended = !subscriptions.contains(entry.first);
    if (has_ended && entry.second.id != 0) {
      Unsubscribe(entry.second);
    }
    return has_ended;
  });
  for (const auto& [subscription, database] : subscriptions) {
    const auto [at, is_new] = channel_watches_.try_emplace(subscription);
    Watching& watch = at->second;
    if (watch.id != 0) {
      continue;
    }
    const std::string name_space = core::NamespaceOfDatabase(database);
    watch.hub = &WatchesOf(name_space);
    const auto started = watch.hub->Subscribe(subscription.FilterIn(name_space), 0, wake_);
    watch.id = started.id;
    if (started.id != 0) {
      ++loop().watches();
      continue;
    }
    if (is_new) {
      ReportLostMessages(subscription, started.refusal.message);
    }
    RetryChannelWatchesLater();
  }
}

// A watch is refused or ends while its namespace is not served here. A push cannot carry that
// error, and libraries also poll. So the subscription stays, and gets messages again as soon as it
// can.
void RespConnection::RetryChannelWatchesLater() {
  if (!loop().stopping() && !std::exchange(retries_channels_, true)) {
    poller_.After(kChannelRetryDelay, Owed(channel_retry_step_));
  }
}

void RespConnection::OnChannelRetry(bool ok) {
  retries_channels_ = false;
  if (ok && !stream_.is_closed()) {
    UpdateChannelWatches();
  }
}

void RespConnection::ReportLostMessages(const redis_locks::Subscription& subscription,
                                        const std::string& why) {
  redis_->ReportRefusal(
      {redis_locks::Refusal::kMessagesLost, why, LockNameOfKey(subscription.name)},
      session_.caller);
}

// The messages for a client that does not read stay in the hub, whose buffer is bounded.
void RespConnection::PumpChannels() {
  constexpr std::size_t kMessagesPerBatch = 64;
  if (awaits_subscription_) {
    return;  // No message may come before the acknowledgement.
  }
  for (auto& [subscription, watch] : channel_watches_) {
    if (watch.id == 0) {
      continue;
    }
    if (stream_.is_closed() || stream_.is_writing() || stream_.output().size() >= kEventBytesMax) {
      events_wait_ = true;
      return;
    }
    const auto items = watch.hub->Take(watch.id, kMessagesPerBatch);
    for (const engine::WatchItem& item : items) {
      PushMessage(subscription, item);
    }
    if (engine::EndOf(items) != nullptr) {
      Unsubscribe(watch);
      watch.id = 0;
      RetryChannelWatchesLater();
    } else if (items.size() == kMessagesPerBatch) {
      wake_();
    }
  }
}

void RespConnection::PushMessage(const redis_locks::Subscription& subscription,
                                 const engine::WatchItem& item) {
  if (const auto* gap = std::get_if<engine::WatchGap>(&item)) {
    if (gap->end != nullptr || gap->overflowed) {
      ReportLostMessages(subscription,
                         gap->end != nullptr ? gap->end->message : "the subscriber is too slow");
    }
    return;
  }
  // An agent permits everything here, because the service has checked the rights.
  const core::Event& message = *std::get<engine::WatchedEvent>(item).event;
  const std::int64_t database = redis_->state().subscriptions().all().at(subscription);
  if (!auth::MayUse(*session_.caller, core::NamespaceOfDatabase(database)) ||
      !auth::MaySee(*session_.caller, message)) {
    return;
  }
  if (const std::optional<redis_locks::Value> push = subscription.PushFor(message)) {
    RespWriter writer(stream_.output(), session_.version);
    WriteValue(*push, writer);
  }
}

}  // namespace holdfast::resp
