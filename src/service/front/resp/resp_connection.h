// One client of the RESP front. It passes the commands of its ClientStream to the engine, and
// replies in order. Its pushes are in resp_watches.cc and resp_channels.cc, and its rate limits in
// resp_limits.cc.
#pragma once

#include <deque>
#include <map>

#include "service/front/leader_feed.h"
#include "service/front/resp/client_stream.h"
#include "service/front/resp/command_extension.h"
#include "service/front/resp/limit_commands.h"
#include "service/front/resp/redis_client.h"
#include "service/front/resp/resp_session.h"
#include "service/front/resp/resp_verbs.h"
#include "service/front/resp/take_pacer.h"
#include "service/front/resp/throttle_setup.h"

namespace holdfast::resp {

class RespConnection final : public front::Call, private ClientStream::Handler {
 public:
  // What all connections of a front share. These objects must outlive them.
  struct Shared {
    redis_locks::SharedState& redis_state;
    Poller& poller;
    TimeoutMonitor& timeouts;
    TakePacer& pacer;
    const AgentExtras& extras;
  };

  // Owns itself (service/front/call.h). The loop has admitted it.
  RespConnection(front::Loop& loop, const Shared& shared, const front::AcceptedConnection& arrival,
                 std::unique_ptr<tls::ServerSession> tls);

  void OnReply(std::uint32_t cookie, engine::Reply& reply) override;
  void OnTurnEnd() override { stream_.Flush(); }
  void OnStop() override;
  void OnDrain(const Error& why) override;
  void OnRevocation() override;
  void OnClose() override { stream_.Close(); }
  void OnWake() override;

 private:
  // Watch events are taken from the hub only while less output than this is buffered.
  static constexpr std::size_t kEventBytesMax = std::size_t{16} << 10U;
  static constexpr std::size_t kAsyncMax = 16'384;
  static constexpr std::size_t kWatchesMax = 64;
  // Cookies: answers in order, outcomes of ASYNC calls, leaders that are observed.
  static constexpr std::uint32_t kAsyncCookie = 1U << 31U;
  static constexpr std::uint32_t kLeaderCookie = 1U << 30U;
  static constexpr std::uint32_t kCookieMask = kLeaderCookie - 1;

  // An answer that is owed, in the order of the commands.
  struct Slot {
    bool lists = false;  // its answer may be large
    std::string request_id;
    std::uint64_t tag = 0;      // in the engine; 0: answered
    bool of_redis = false;      // a command of Redis locks that still runs
    bool of_extension = false;  // An extension command is still waiting for its reply.
    bool waits = false;
    int version = 2;
    std::unique_ptr<WatchCall> watch;  // of WATCH and OBSERVE: subscribe when the namespace exists
    bool observe = false;
    // These describe a take from a central pool.
    LimitCommand limit_command = LimitCommand::kNone;
    std::string pool;                  // It is set for HOLDFAST.ALLOW.
    std::uint64_t throttle_limit = 0;  // It is max_burst + 1.
    std::unique_ptr<ThrottleSetup> setup;
    std::string reply;
  };
  struct AsyncCall {
    std::string request_id;
    std::uint64_t tag = 0;
  };
  struct Watching {
    engine::WatchHub* hub = nullptr;
    engine::WatchId id = 0;
    std::optional<front::LeaderFeed> leader;  // of OBSERVE
  };
  using Watches = std::map<std::uint32_t, Watching>;

  ~RespConnection() override;

  rpc::Completion& Owed(rpc::Completion& step) {
    return *static_cast<rpc::Completion*>(Expect(step));
  }

  // These implement ClientStream::Handler.
  bool CanAcceptCommands() const override {
    return slots_.size() < ClientStream::kMaxPendingReplies &&
           stream_.unsent_bytes() + held_back_ < ClientStream::kMaxUnsentBytes && !awaits_list_;
  }
  bool MustWait(const std::vector<std::string_view>& arguments) const override;
  void Execute(const std::vector<std::string_view>& arguments) override;
  void OnProtocolError(const std::string& message) override;
  bool HasPendingReplies() const override { return !slots_.empty(); }
  void ScheduleFlush() override { loop().FlushLater(*this); }
  void OnTlsEstablished(const tls::ServerSession& session) override;
  void OnInput() override { received_at_ = loop().clock().Now(); }
  void OnOutputSent() override;
  void OnDisconnect(std::string_view unread) override;
  // Until this step has run, the stream keeps the call alive.
  void OnStreamReleased(bool /*ok*/) {}

  // Returns false unless it is a command of the connection itself, such as AUTH or PING.
  bool ExecuteSessionCommand(const std::vector<std::string_view>& arguments);
  void ExecuteRedis(const std::vector<std::string_view>& arguments);
  void OnRedisAnswer(std::uint32_t cookie, const redis_locks::Value& value);
  bool ExecuteWatch(const std::vector<std::string_view>& arguments);
  void UpdateSender();
  bool ExecuteAtAgent(const std::vector<std::string_view>& arguments);
  void ExecuteExtension(const std::vector<std::string_view>& arguments);
  void TakeExtensionReplies();
  void ExecuteAllow(const std::vector<std::string_view>& arguments);
  void ExecuteThrottle(const std::vector<std::string_view>& arguments);
  void OnTakeReply(std::uint32_t cookie, const engine::Reply& reply);
  void Propose(api::RespRequest&& call, bool lists);
  void ProposeWatch(WatchCall&& watch, bool observe);
  void Unwatch(const std::vector<std::string_view>& arguments);
  void Subscribe(Slot& slot, engine::Reply& reply, RespWriter& writer);
  void Unsubscribe(const Watching& watch) {
    watch.hub->Unsubscribe(watch.id);
    --loop().watches();
  }
  void PumpWatch(std::uint32_t id, Watching& watch);
  void QueryLeader(std::uint32_t id, Watching& watch);
  void PushLeader(std::uint32_t id, engine::Reply& reply);
  void UpdateChannelWatches();
  void RetryChannelWatchesLater();
  void OnChannelRetry(bool ok);
  void PumpChannels();
  void PushMessage(const redis_locks::Subscription& subscription, const engine::WatchItem& item);
  void ReportLostMessages(const redis_locks::Subscription& subscription, const std::string& why);
  void PushOutcome(std::uint32_t cookie, engine::Reply& reply);

  Slot& NewSlot() {
    slots_.emplace_back();
    slots_.back().version = session_.version;
    return slots_.back();
  }
  Slot& SlotOf(std::uint32_t cookie) { return slots_[(cookie - first_slot_) & kCookieMask]; }
  std::uint32_t CookieOfLast() const {
    return (first_slot_ + static_cast<std::uint32_t>(slots_.size()) - 1) & kCookieMask;
  }
  // Writes an answer that needs no engine, in its turn.
  template <typename Write>
  void Answer(const Write& write);
  void AnswerError(const Error& error) {
    Answer([&](RespWriter& writer) { WriteError(error, writer); });
  }
  void FlushSlots();
  // Answers the commands that wait for a lock with this error.
  void FailWaits(const Error& error);
  Status AuthenticateByCertificate();

  RespSession session_;
  // What the connection itself proves: a client certificate, or the account that has opened it.
  api::Credentials certificate_;
  // AUTH has changed the identity while a watch or a request was open. The earlier credentials are
  // not kept, so the next revocation of any token ends the watches and waits of this connection.
  bool serves_earlier_identity_ = false;
  std::shared_ptr<RedisClient> redis_;
  Poller& poller_;
  TakePacer& pacer_;
  TakePacer::Usage take_usage_;
  const std::shared_ptr<CommandExtension> extension_;  // This may be null.
  std::shared_ptr<ReplyInbox> inbox_;  // It is created by the first extension command.
  // The server is ready for CL.THROTTLE in this database, unless `awaits_setup_` is true.
  std::optional<std::int64_t> throttle_database_;
  bool awaits_setup_ = false;
  // At an agent, the locks of this client outlive its connection by this long, or forever.
  std::optional<Duration> linger_ = Duration{};
  const bool on_socket_;
  BootTime received_at_{};
  std::deque<Slot> slots_;
  std::uint32_t first_slot_ = 0;  // the cookie of slots_.front()
  std::size_t held_back_ = 0;     // bytes of answers behind one that is not there yet
  // A list may have to wait for room in the loop's budget, and no command may overtake it.
  bool awaits_list_ = false;
  bool has_seen_drain_ = false;
  std::map<std::uint32_t, AsyncCall> async_;
  std::uint32_t next_async_ = 0;
  Watches watches_;
  std::uint32_t next_watch_ = 1;
  // The id of a watch is 0 while it waits for a retry.
  std::map<redis_locks::Subscription, Watching> channel_watches_;
  bool awaits_subscription_ = false;  // A subscription is not acknowledged yet.
  bool retries_channels_ = false;
  Step<RespConnection> channel_retry_step_{*this, &RespConnection::OnChannelRetry};
  std::function<void()> wake_;
  bool events_wait_ = false;  // until what was answered is sent
  Step<RespConnection> released_step_{*this, &RespConnection::OnStreamReleased};
  ClientStream stream_;
};

template <typename Write>
void RespConnection::Answer(const Write& write) {
  if (slots_.empty()) {
    RespWriter writer(stream_.output(), session_.version);
    write(writer);
  } else {
    Slot& slot = NewSlot();
    RespWriter writer(slot.reply, slot.version);
    write(writer);
    held_back_ += slot.reply.size();
  }
}

}  // namespace holdfast::resp
