// One client of the RESP front: reads commands, gives them to the loop, answers in order. Its
// pushes are in resp_watches.cc.
#pragma once

#include <deque>
#include <map>

#include "service/front/leader_feed.h"
#include "service/front/resp/guest.h"
#include "service/front/resp/redis_client.h"
#include "service/front/resp/resp_parser.h"
#include "service/front/resp/resp_session.h"
#include "service/front/resp/resp_timeouts.h"
#include "service/front/resp/resp_verbs.h"

namespace holdfast::resp {

class RespConnection final : public front::Call {
 public:
  // Since when the connection has been waiting for each thing that its client owes.
  struct Waits {
    std::optional<BootTime> authentication;
    std::optional<BootTime> command;  // the rest of one that has begun
    std::optional<BootTime> reading;  // of replies that did not fit into the socket
  };

  // Owns itself (service/front/call.h). The loop has admitted it.
  RespConnection(front::Loop& loop, redis_locks::Desk& desk, Poller& poller,
                 TimeoutMonitor& timeouts, const front::AcceptedConnection& arrival,
                 const AgentExtras& extras);

  void OnReply(std::uint32_t cookie, engine::Reply& reply) override;
  void OnTurnEnd() override { Send(); }
  void OnStop() override;
  void OnClose() override { Drop(); }
  void OnWake() override;

  // Empty if the connection must not time out. At an agent that holds from the first command on:
  // closing would release the locks of a process that may only be paused.
  Waits waits() const { return dropped_ || may_hold_locks_ ? Waits() : waits_; }
  // Closes the connection. The client gets the error unless other replies are still due.
  void Disconnect(const char* code, const char* message);

 private:
  static constexpr std::size_t kFirstInputBytes = std::size_t{4} << 10U;
  static constexpr std::size_t kReadAheadBytes = std::size_t{16} << 10U;
  // A client that sends more without reading answers is not read from.
  static constexpr std::size_t kUnansweredMax = 4096;
  static constexpr std::size_t kUnsentMax = std::size_t{1} << 20U;
  static constexpr std::size_t kListsMax = 2;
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
    std::uint64_t tag = 0;  // in the engine; 0: answered
    bool of_redis = false;  // a command of Redis locks that still runs
    bool waits = false;
    int version = 2;
    std::unique_ptr<WatchCall> watch;  // of WATCH and OBSERVE: subscribe when the namespace exists
    bool observe = false;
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
  void Read();
  void OnRead(bool ok);
  void OnWritten(bool ok);
  void TakeCommands();
  void SetWaiting(std::optional<BootTime>& since, bool is_waiting);
  void Execute(const std::vector<std::string_view>& arguments);
  bool MustWait(const std::vector<std::string_view>& arguments) const;
  void ExecuteRedis(const std::vector<std::string_view>& arguments);
  void OnRedisAnswer(std::uint32_t cookie, const redis_locks::Value& value);
  bool ExecuteWatch(const std::vector<std::string_view>& arguments);
  void NameSender();
  bool ExecuteAtAgent(const std::vector<std::string_view>& arguments);
  void OnGuestAnswer(const std::optional<std::string>& answer);
  void OnGuestDue(bool ok);
  void Propose(api::RespRequest&& call, bool lists);
  void ProposeWatch(WatchCall&& watch, bool observe);
  void Unwatch(const std::vector<std::string_view>& arguments);
  void Subscribe(Slot& slot, engine::Reply& reply, RespWriter& writer);
  void Unsubscribe(const Watching& watch) {
    watch.hub->Unsubscribe(watch.id);
    --loop().watches();
  }
  void OnGone(bool /*ok*/) { Drop(); }
  void PumpWatch(std::uint32_t id, Watching& watch);
  void AskLeader(std::uint32_t id, Watching& watch);
  void PushLeader(std::uint32_t id, engine::Reply& reply);
  void PushOutcome(std::uint32_t cookie, engine::Reply& reply);

  Slot& NewSlot() {
    slots_.emplace_back();
    slots_.back().version = session_.version;
    return slots_.back();
  }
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
  void Send();
  void Drop();
  std::size_t unsent() const { return out_.size() + sending_.size() + held_back_; }
  bool MayRead() const {
    return !closing_ && slots_.size() < kUnansweredMax && unsent() < kUnsentMax &&
           lists_ < kListsMax;
  }

  RespSession session_;
  std::shared_ptr<RedisClient> redis_;
  Poller& poller_;
  TimeoutMonitor& timeouts_;
  Waits waits_;
  bool may_hold_locks_ = false;
  std::unique_ptr<Guest> guest_;                 // may be null
  std::optional<Duration> linger_ = Duration{};  // at an agent
  const bool on_socket_;
  bool guest_runs_ = false;
  RespParser parser_;
  std::string input_;            // its size is the room for reading
  std::size_t input_begin_ = 0;  // not parsed yet: from here
  std::size_t input_end_ = 0;    // to here
  BootTime received_at_{};
  std::deque<Slot> slots_;
  std::uint32_t first_slot_ = 0;  // the cookie of slots_.front()
  std::size_t held_back_ = 0;     // bytes of answers behind one that is not there yet
  std::size_t lists_ = 0;         // asked for and not answered; each may be large
  std::map<std::uint32_t, AsyncCall> async_;
  std::uint32_t next_async_ = 0;
  Watches watches_;
  std::uint32_t next_watch_ = 1;
  std::function<void()> wake_;
  std::string out_;      // answered, to be sent
  std::string sending_;  // what a write in flight holds
  bool reading_ = false;
  bool writing_ = false;
  bool closing_ = false;  // nothing more is read; closed when everything is answered and sent
  bool dropped_ = false;
  bool stalled_ = false;      // the next command must see the effect of one that still runs
  bool resumes_ = false;      // commands that are read may be due
  bool events_wait_ = false;  // until what was answered is sent
  Step<RespConnection> gone_step_{*this, &RespConnection::OnGone};
  Step<RespConnection> read_step_{*this, &RespConnection::OnRead};
  Step<RespConnection> written_step_{*this, &RespConnection::OnWritten};
  Step<RespConnection> guest_step_{*this, &RespConnection::OnGuestDue};
  RespSocket socket_;
};

template <typename Write>
void RespConnection::Answer(const Write& write) {
  if (slots_.empty()) {
    RespWriter writer(out_, session_.version);
    write(writer);
  } else {
    Slot& slot = NewSlot();
    RespWriter writer(slot.reply, slot.version);
    write(writer);
    held_back_ += slot.reply.size();
  }
}

}  // namespace holdfast::resp
