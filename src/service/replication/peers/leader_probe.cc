#include "service/replication/peers/leader_probe.h"

#include <memory>
#include <mutex>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"
#include "service/replication/forwarder.h"

namespace holdfast::peers {
namespace {

// Every release answers this read from memory, whatever its role is, and writes nothing for it.
std::string EncodeProbeRequest() {
  engine::EngineInput input;
  input.proposal.request = core::Query(core::GetCounts{});
  engine::Forwarder forwarder;
  engine::EngineOutput refused;
  forwarder.Accept(std::move(input), refused);
  return forwarder.TakeFrame();
}

class GrpcLeaderProbe final : public engine::LinkSink {
 public:
  GrpcLeaderProbe(rpc::Queue& queue, const PeerTls& tls)
      : port_(MakePeerLink(*this, queue, tls, {},
                           std::bind_front(&GrpcLeaderProbe::OnLinkEnded, this))),
        probe_(*port_) {}
  // The port calls back until it is gone, so it goes before the other members.
  ~GrpcLeaderProbe() override { port_.reset(); }
  GrpcLeaderProbe(const GrpcLeaderProbe&) = delete;
  GrpcLeaderProbe& operator=(const GrpcLeaderProbe&) = delete;

  std::string Check(const std::string& address, BootTime now) {
    const std::lock_guard lock(mutex_);
    return probe_.Check(address, now);
  }

 private:
  void OnPeerFrame(std::uint64_t link, std::string&& /*frame*/) override {
    const std::lock_guard lock(mutex_);
    probe_.OnReply(link);
  }
  // The reason is not known yet; OnLinkEnded follows.
  void OnPeerBroken(std::uint64_t /*link*/) override {}
  void OnLinkEnded(std::uint64_t link, const std::string& reason) {
    const std::lock_guard lock(mutex_);
    probe_.OnLinkEnded(link, reason);
  }

  std::mutex mutex_;
  std::unique_ptr<engine::PeerPort> port_;
  LeaderProbe probe_;
};

}  // namespace

std::string LeaderProbe::Check(const std::string& address, BootTime now) {
  if (address != address_) {
    address_ = address;
    ClearFailure();
    state_ = State::kClosed;
    port_.Close();
    if (!address_.empty()) {
      Connect(now);
    }
  }
  if (state_ == State::kAwaitingReply && now - connected_at_ >= kReplyTimeout) {
    OnLinkEnded(link_, "it does not respond");
  }
  if (!address_.empty() && state_ == State::kClosed && now - connected_at_ >= kRetryInterval) {
    Connect(now);
  }
  if (failure_.empty()) {
    return {};
  }
  failing_since_ = failing_since_.value_or(now);
  if (has_reached_a_leader_ && now - *failing_since_ < kFailoverGrace) {
    return {};
  }
  if (!std::exchange(is_reported_, true)) {
    log::Warning("this node cannot forward to the leader leader={} error=\"{}\"", address_,
                 failure_);
  }
  return "it cannot forward to the leader at " + address_ + ": " + failure_;
}

void LeaderProbe::ClearFailure() {
  failure_.clear();
  failing_since_.reset();
  is_reported_ = false;
}

void LeaderProbe::Connect(BootTime now) {
  HF_CHECK(state_ == State::kClosed && !address_.empty(), "a leader, and no link to it");
  state_ = State::kAwaitingReply;
  connected_at_ = now;
  port_.Connect(++link_, address_);
  port_.Send(link_, EncodeProbeRequest());
}

void LeaderProbe::OnReply(std::uint64_t link) {
  if (link == link_ && state_ == State::kAwaitingReply) {
    state_ = State::kConfirmed;
    has_reached_a_leader_ = true;
    if (is_reported_) {
      log::Info("the leader is reachable again leader={}", address_);
    }
    ClearFailure();
  }
}

void LeaderProbe::OnLinkEnded(std::uint64_t link, const std::string& reason) {
  if (link != link_ || state_ == State::kClosed) {
    return;
  }
  // A link that has worked also ends when the leader stops. The next attempt decides.
  if (std::exchange(state_, State::kClosed) == State::kConfirmed) {
    return;
  }
  failure_ = reason.empty() ? "the connection was closed" : reason;
}

std::function<std::string(const std::string&)> CreateLeaderCheck(rpc::Queue& queue, Clock& clock,
                                                                 const PeerTls& tls) {
  return [&clock, probe = std::make_shared<GrpcLeaderProbe>(queue, tls)](
             const std::string& address) { return probe->Check(address, clock.Now()); };
}

}  // namespace holdfast::peers
