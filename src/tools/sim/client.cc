#include "tools/sim/client.h"

#include <algorithm>
#include <memory>
#include <utility>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "tools/sim/translate.h"

namespace holdfast::sim {
namespace {

client::Failure Unanswered(client::FailureKind kind) {
  return {kind, UnavailableError("simulated"), {}};
}

}  // namespace

Client::Client(Site& site, ClientLog& log, std::string name, const Dice& dice)
    : site_(site), name_(std::move(name)), dice_(dice), log_(log) {
  clocks_.Begin(site.now());
}

void Client::Crash() {
  ++life_;
  for (const auto& [attempt, sent] : sent_) {
    site_.scheduler().In(dice_.UpTo(nastiness_.delay_max),
                         [this, sent = sent, node_life = site_.LifeOf(sent.node)] {
                           if (site_.LifeOf(sent.node) == node_life) {
                             site_.Abandon(sent.node, sent.served);
                           }
                         });
  }
  sent_.clear();
  Forget();
  Start();
}

void Client::WakeAt(BootTime true_time) {
  true_time = std::max(true_time, site_.now() + Millis(1));
  if (turn_at_ > site_.now() && turn_at_ <= true_time) {
    return;
  }
  turn_at_ = true_time;
  site_.scheduler().At(true_time, [this, true_time, life = life_] {
    if (life == life_ && turn_at_ == true_time) {
      Deliver([] {});
    }
  });
}

void Client::Deliver(std::function<void()> input) {
  if (site_.now() < paused_until_) {
    site_.scheduler().At(paused_until_, [this, life = life_, input = std::move(input)] {
      if (life == life_) {
        Deliver(input);
      }
    });
    return;
  }
  input();
  Turn();
}

bool Client::IsCut(int node) const {
  const auto from = cut_from_.find(node);
  return site_.now() < cut_until_ || (from != cut_from_.end() && site_.now() < from->second);
}

void Client::Send(std::uint64_t job, client::Outgoing&& outgoing) {
  ++operations_;
  const client::AttemptId attempt = outgoing.attempt.id;
  const int node = static_cast<int>(outgoing.attempt.endpoint);
  const Duration timeout = outgoing.attempt.deadline - Now();
  const std::size_t logged =
      log_.Asked(fmt::format("{}.{}", name_, life_), outgoing.request, site_.now());
  sent_[attempt] = Sent{job, outgoing.request, node, logged, 0, false};
  site_.scheduler().In(std::max(timeout, Duration::zero()), [this, attempt, life = life_] {
    if (life == life_) {
      End(attempt, Unanswered(client::FailureKind::kUnknown));
    }
  });
  if (IsCut(node) || dice_.PerThousand(nastiness_.lost_requests)) {
    site_.Count("client request lost");
    return;
  }
  Arrive(attempt, node, outgoing.request, false, life_);
}

// The way of an answer. `arrive` runs unless it is lost, or the process that asked is gone.
void Client::ComeBack(int node, int life, std::function<void()> arrive) {
  if (IsCut(node) || dice_.PerThousand(nastiness_.lost_replies)) {
    site_.Count("client reply lost");
    return;
  }
  const bool late = dice_.PerThousand(nastiness_.late_replies);
  if (late) {
    site_.Count("client reply late");
  }
  site_.scheduler().In(dice_.UpTo(late ? Seconds(1) : nastiness_.delay_max),
                       [this, life, arrive = std::move(arrive)] {
                         if (life == life_) {
                           arrive();
                         }
                       });
}

// On its way to the node, there, and back. `again`: nobody waits for the answer.
void Client::Arrive(client::AttemptId attempt, int node, client::Request request, bool again,
                    int life) {
  site_.scheduler().In(dice_.UpTo(nastiness_.delay_max), [this, attempt, node,
                                                          request = std::move(request), again,
                                                          life] {
    const auto fail = [this, attempt, again, life](client::FailureKind kind) {
      if (!again && life == life_) {
        End(attempt, Unanswered(kind));
      }
    };
    if (!site_.IsUp(node)) {
      fail(client::FailureKind::kNothingDone);
      return;
    }
    if (site_.IsPaused(node)) {  // in the socket's buffer until it goes on
      site_.scheduler().In(Millis(100), [this, attempt, node, request, again, life] {
        Arrive(attempt, node, request, again, life);
      });
      return;
    }
    const std::uint64_t served = site_.Serve(
        node, CommandOf(request, name_, name_space_),
        [this, attempt, node, request, again, life](engine::Reply&& reply) {
          if (!again) {
            if (const auto sent = sent_.find(attempt);
                reply.home != nullptr && life == life_ && sent != sent_.end()) {
              log_.AnsweredByDomain(sent->second.logged);
            }
            ComeBack(node, life,
                     [this, attempt, how = ReplyOf(request, reply)] { End(attempt, how); });
          }
        });
    const bool repeated = !again && dice_.PerThousand(nastiness_.repeated_requests);
    if (const auto found = sent_.find(attempt); !again && life == life_ && found != sent_.end()) {
      found->second.served = served;
      found->second.repeated = repeated;
    }
    if (repeated) {
      site_.Count("client request repeated");
      site_.scheduler().In(dice_.UpTo(Seconds(10)), [this, attempt, node, request, life] {
        Arrive(attempt, node, request, true, life);
      });
    }
  });
}

void Client::Ask(int node, const core::Command& command,
                 std::function<void(const engine::Reply&)> hear) {
  ++operations_;
  if (IsCut(node) || dice_.PerThousand(nastiness_.lost_requests)) {
    site_.Count("client request lost");
    return;
  }
  Travel(node, command, std::move(hear));
  if (dice_.PerThousand(nastiness_.repeated_requests)) {
    site_.Count("client request repeated");
    site_.scheduler().In(dice_.UpTo(Seconds(10)), [this, node, command] {
      Travel(node, command, [](const engine::Reply&) {});
    });
  }
}

void Client::Travel(int node, const core::Command& command,
                    std::function<void(const engine::Reply&)> hear) {
  const auto back = [this, node, hear = std::move(hear), life = life_](engine::Reply&& reply) {
    ComeBack(node, life, [this, hear, reply = std::make_shared<engine::Reply>(std::move(reply))] {
      Deliver([hear, reply] { hear(*reply); });
    });
  };
  site_.scheduler().In(dice_.UpTo(nastiness_.delay_max), [this, node, command, back] {
    if (site_.IsUp(node) && !site_.IsPaused(node)) {
      site_.Serve(node, command, back);
    }
  });
}

void Client::End(client::AttemptId attempt,
                 const std::variant<client::Reply, client::Failure>& how) {
  Deliver([this, attempt, how] {
    const auto found = sent_.find(attempt);
    if (found == sent_.end()) {
      return;
    }
    const Sent sent = std::move(found->second);
    sent_.erase(found);
    // "Nothing was done" does not hold for a copy that is still on its way.
    if (!sent.repeated || std::holds_alternative<client::Reply>(how)) {
      log_.Ended(sent.logged, how, site_.now());
    }
    client::Machine* machine = MachineOf(sent.job);
    if (machine == nullptr) {
      return;
    }
    if (const auto* reply = std::get_if<client::Reply>(&how); reply != nullptr) {
      machine->OnReply(attempt, *reply, Now());
    } else {
      site_.Abandon(sent.node, sent.served);
      machine->OnFailure(attempt, std::get<client::Failure>(how), Now());
    }
  });
}

}  // namespace holdfast::sim
