// Implements decision_load.h.
#include "decision_load.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <limits>
#include <optional>
#include <utility>

#include <fmt/core.h>
#include <unistd.h>

#include "common/base/errors.h"
#include "interrupt.h"
#include "tools/bench/client_connection.h"
#include "tools/bench/peer_servers.h"
#include "tools/bench/resp_wire.h"
#include "tools/load/cpu_usage.h"
#include "tools/load/load_loop.h"
#include "tools/load/wires.h"

namespace holdfast::bench {
namespace {

constexpr std::size_t kKeyDigits = kKeyPlaceholder.size() - kKeyPlaceholder.find('#');
constexpr Duration kReplyTimeout = Seconds(20);

Error UnexpectedReply(char kind, std::string_view text) {
  std::string line(text);
  std::erase(line, '\r');
  std::replace(line.begin(), line.end(), '\n', ' ');
  return InternalError(fmt::format("unexpected reply: {} {}", kind, line));
}

// Runs one load. An instance is used once.
class DecisionLoad {
 public:
  DecisionLoad(const DecisionTarget& target, KeySequence& keys, std::uint64_t requests_max)
      : target_(target),
        keys_(keys),
        key_offset_(target.command.find(kKeyPlaceholder)),
        requests_max_(requests_max) {}

  // If `measured` is empty, the load ends after `requests_max` requests.
  Result<DecisionResult> Run(LoadShape shape, Duration warm_up, std::optional<Duration> measured) {
    if (const Status connected = Connect(shape.connections); !connected.ok()) {
      return connected.error();
    }
    const std::vector<Duration> cpu_before = SampleCpuTimes();
    const LoadTime begin = LoadClock::now();
    if (measured.has_value()) {
      recorder_.emplace(Recorder::Options{
          .begin = begin, .warm_up = warm_up, .duration = *measured, .label = {}});
    }
    for (Connection& connection : connections_) {
      for (int i = 0; i < shape.outstanding; ++i) {
        connection.SendNext(begin);
      }
      if (const Status sent = connection.SendRequests(loop_); !sent.ok()) {
        return sent.error();
      }
    }
    const Result<LoadResult> timed =
        recorder_.has_value() ? loop_.Run(*recorder_, [] { return true; }) : LoadResult{};
    if (const Status drained = timed.ok() ? AwaitReplies() : timed.error(); !drained.ok()) {
      return drained.error();
    }
    const auto decisions = static_cast<double>(replies_);
    const std::chrono::duration<double> elapsed = last_reply_ - begin;
    DecisionResult result;
    result.per_second = recorder_.has_value() ? timed->ops_per_s : decisions / elapsed.count();
    result.latency = timed->acquire;
    result.admitted_share = static_cast<double>(admitted_) / decisions;
    const std::vector<Duration> cpu_after = SampleCpuTimes();
    for (std::size_t i = 0; i < cpu_after.size(); ++i) {
      result.cpu_us.push_back(ToMillisExact(cpu_after[i] - cpu_before[i]) * 1000 / decisions);
    }
    result.generator_cpu_us = result.cpu_us.back();
    result.cpu_us.pop_back();
    return result;
  }

 private:
  class Connection final : public ClientConnection {
   public:
    Connection(ClientSocket socket, DecisionLoad& load)
        : ClientConnection(std::move(socket)), load_(load) {}

    void SendNext(LoadTime now) {
      if (load_.AppendRequest(requests(), now)) {
        sent_at_.push_back(now);
      }
    }

   private:
    Status OnResponses(std::string_view& in, LoadTime now) override {
      while (const std::optional<Reply> reply = load_.TakeDecision(in)) {
        if (sent_at_.empty() || !load_.RecordReply(*reply, sent_at_.front(), now)) {
          return UnexpectedReply(reply->kind, reply->text);
        }
        sent_at_.pop_front();
        SendNext(now);
      }
      return CheckInterrupt();
    }

    DecisionLoad& load_;
    std::deque<LoadTime> sent_at_;
  };

  Status Connect(int connections) {
    const Result<Dialer> dialer =
        Dialer::Create(target_.ca.empty() ? std::nullopt : std::optional(TrustOnly(target_.ca)));
    for (int i = 0; i < connections; ++i) {
      Result<ClientSocket> socket =
          dialer.ok() ? dialer->Dial(Listen(target_.port)) : dialer.error();
      if (!socket.ok()) {
        return socket.error();
      }
      loop_.Add(connections_.emplace_back(std::move(*socket), *this));
    }
    return {};
  }

  // An HTTP response counts as an array if it reports success, and otherwise as an error reply.
  std::optional<Reply> TakeDecision(std::string_view& in) const {
    if (!target_.is_http) {
      return TakeReply(in);
    }
    const std::optional<Answer> response = TakeHttpResponse(in);
    if (!response.has_value()) {
      return std::nullopt;
    }
    return Reply{response->good ? '*' : '-', response->text};
  }

  // Returns false if the load is over.
  bool AppendRequest(std::string& out, LoadTime now) {
    if (requests_ == requests_max_ || (recorder_.has_value() && recorder_->Over(now))) {
      return false;
    }
    ++requests_;
    const std::size_t start = out.size();
    out += target_.command;
    if (key_offset_ != std::string::npos) {
      char* digit = out.data() + start + key_offset_ + kKeyPlaceholder.size();
      std::uint64_t number = keys_.Next();
      for (std::size_t i = 0; i < kKeyDigits; ++i, number >>= 4U) {
        *--digit = "0123456789abcdef"[number & 15U];
      }
    }
    return true;
  }

  // Returns false if the reply is not expected.
  bool RecordReply(const Reply& reply, LoadTime sent_at, LoadTime now) {
    const auto is_reason = [&reply](std::string_view reason) {
      return reply.text.find(reason) != std::string_view::npos;
    };
    if (reply.kind != '*') {
      return false;
    }
    if (reply.text.starts_with(target_.admits)) {
      ++admitted_;
    } else if (std::ranges::none_of(target_.expected_refusals, is_reason)) {
      return false;
    }
    ++replies_;
    last_reply_ = now;
    if (recorder_.has_value()) {
      recorder_->Operation(Verb::kAcquire, sent_at, now);
    }
    return true;
  }

  // With an empty measurement, LoadLoop::Run() serves the connections for a few seconds at most.
  Status AwaitReplies() {
    const LoadTime begin = LoadClock::now();
    const auto is_done = [this] { return replies_ == requests_ || was_interrupted; };
    while (!is_done()) {
      const LoadTime now = LoadClock::now();
      if (now > std::max(begin, last_reply_) + kReplyTimeout) {
        return DeadlineExceededError("the server has stopped replying");
      }
      Recorder empty({.begin = now, .label = {}});
      if (const Result<LoadResult> served = loop_.Run(empty, is_done); !served.ok()) {
        return served.error();
      }
    }
    return CheckInterrupt();
  }

  // The last entry is that of this process.
  std::vector<Duration> SampleCpuTimes() const {
    std::vector<pid_t> pids = target_.pids;
    pids.push_back(getpid());
    std::vector<Duration> times;
    for (const pid_t pid : pids) {
      times.push_back(SampleProcess(pid).value_or(ProcessUsage{}).cpu);
    }
    return times;
  }

  const DecisionTarget& target_;
  KeySequence& keys_;
  const std::size_t key_offset_;
  const std::uint64_t requests_max_;
  std::optional<Recorder> recorder_;
  std::deque<Connection> connections_;
  LoadLoop loop_;
  std::uint64_t requests_ = 0;
  std::uint64_t replies_ = 0;
  std::uint64_t admitted_ = 0;
  LoadTime last_reply_;
};

}  // namespace

std::string LoadShape::ToString() const {
  return fmt::format("{} x {}", connections, outstanding);
}

Result<DecisionResult> MeasureDecisions(const DecisionTarget& target, LoadShape shape,
                                        KeySequence& keys, Duration warm_up, Duration measured) {
  DecisionLoad load(target, keys, std::numeric_limits<std::uint64_t>::max());
  Result<DecisionResult> result = load.Run(shape, warm_up, measured);
  if (result.ok() && result->latency.count == 0) {
    result = DeadlineExceededError("no reply arrived during the measurement");
  }
  return result.ok() ? result : result.error().WithContext(target.name);
}

Result<DecisionResult> SendDecisions(const DecisionTarget& target, LoadShape shape,
                                     KeySequence& keys, std::uint64_t count) {
  const Result<DecisionResult> result =
      DecisionLoad(target, keys, count).Run(shape, Duration{}, std::nullopt);
  return result.ok() ? result : result.error().WithContext(target.name);
}

std::string EncodeCommand(std::initializer_list<std::string_view> words) {
  std::string command;
  AppendCommand(command, words);
  return command;
}

Result<std::string> CallOnce(int port, char kind, std::initializer_list<std::string_view> words) {
  const Result<FileDescriptor> socket = ConnectTo(port);
  const Result<std::string> reply = socket.ok() ? Call(*socket, words) : socket.error();
  if (!reply.ok()) {
    return reply.error();
  }
  if (reply->front() != kind) {
    return UnexpectedReply(reply->front(), reply->substr(1));
  }
  return reply->substr(1);
}

}  // namespace holdfast::bench
