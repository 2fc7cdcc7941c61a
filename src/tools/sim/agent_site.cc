#include "tools/sim/agent_site.h"

#include <algorithm>
#include <array>
#include <deque>
#include <utility>

#include "service/relay/link_server.h"

namespace holdfast::sim {
namespace {

constexpr Duration kLookAgain = Millis(100);
// Longer than any request of a process is on its way.
constexpr Duration kUntilNextConnection = Millis(80);

}  // namespace

struct AgentSite::Link {
  sidecar::LinkId id = 0;
  int node = 0;
  int node_life = 0;
  int life = 0;                            // of the agent
  std::unique_ptr<relay::ServiceEnd> end;  // null: the node has it no more
  std::map<relay::AskId, std::uint64_t> served;
  std::array<std::deque<std::function<void()>>, 2> on_the_way;  // down, up
  std::vector<std::function<void()>> at_node;                   // while that is paused
  BootTime alarm_at{};
};

AgentSite::AgentSite(Cluster& cluster, engine::WatchHub& hub, const std::string& name,
                     std::uint64_t seed, sidecar::Options options)
    : Site(seed, {&cluster, name + ": "}),
      cluster_(cluster),
      hub_(hub),
      options_(std::move(options)) {
  const auto first = static_cast<int>(dice_.Below(static_cast<std::uint64_t>(cluster.size())));
  for (int i = 0; i < cluster.size(); ++i) {
    options_.endpoints.push_back(std::to_string((first + i) % cluster.size()));
  }
  options_.owner = name;
  clocks_.Begin(now());
  sender_of = [](const std::string& /*process*/) {
    return engine::Sender{.authorization = {}, .on_socket = true, .linger = Duration{}};
  };
}

// Events that never ran may have the last of a link, and go after the hub.
AgentSite::~AgentSite() {
  for (const std::weak_ptr<Link>& any : all_links_) {
    if (const std::shared_ptr<Link> link = any.lock()) {
      link->end.reset();
      link->on_the_way = {};
      link->at_node.clear();
    }
  }
}

void AgentSite::Start(int /*node*/) {
  Result<sidecar::Restored> restored = sidecar::Restore(file_, options_.grace);
  if (!restored.ok()) {
    return Violated("an agent cannot read what it has saved");
  }
  if (!restored->holds.empty()) {
    Count("holds taken up after a restart");
  }
  sidecar_.emplace(options_, static_cast<Clock&>(*this), std::move(*restored));
  Turn();
}

void AgentSite::Kill(int /*node*/) {
  ++life_;
  for (const auto& [id, link] : std::exchange(links_, {})) {
    Carry(link, true, [this, link = link] { End(link); });
  }
  sidecar_.reset();
  processes_.clear();
  open_.clear();
  inputs_.clear();
  paused_until_ = {};
  turn_at_ = {};
}

void AgentSite::CutPower(int node) {
  Kill(node);
  file_.clear();
}

std::uint64_t AgentSite::Serve(int /*node*/, EngineRequest request, OnReply reply) {
  const auto* command = std::get_if<core::Command>(&request);
  const std::string process = command != nullptr ? command->principal : "reader";
  return ServeFor(process, std::move(request), std::move(reply));
}

std::uint64_t AgentSite::ServeFor(const std::string& process, EngineRequest request,
                                  OnReply reply) {
  const auto [known, is_new] = processes_.try_emplace(process);
  if (is_new) {
    known->second = ++connections_;
    sidecar_->Connected(connections_);
  }
  engine::Sender sender = sender_of(process);
  sender.connection = known->second;
  const std::uint64_t tag = ++served_;
  open_[tag] = std::move(reply);
  Deliver([this, tag, request = std::move(request), sender] {
    sidecar_->Take(1, {tag, request, std::make_shared<const engine::Sender>(sender)});
  });
  return tag;
}

void AgentSite::Abandon(int /*node*/, std::uint64_t number) {
  if (open_.erase(number) > 0) {
    Deliver([this, number] { sidecar_->Abandon(1, number); });
  }
}

void AgentSite::HangUp(const std::string& process) {
  const auto known = processes_.find(process);
  if (known == processes_.end()) {
    return;
  }
  Deliver([this, connection = known->second] { sidecar_->Closed(connection); });
  scheduler_.In(kUntilNextConnection, [this, process, connection = known->second] {
    if (const auto still = processes_.find(process);
        still != processes_.end() && still->second == connection) {
      processes_.erase(still);
    }
  });
}

void AgentSite::Deliver(std::function<void()> input) {
  inputs_.push_back(std::move(input));
  scheduler_.At(paused_until_, [this, life = life_] {
    if (life == life_) {
      Turn();
    }
  });
}

void AgentSite::Turn() {
  if (IsPaused(0)) {
    return Deliver([] {});
  }
  for (const std::function<void()>& input : std::exchange(inputs_, {})) {
    input();
  }
  sidecar::Output out = sidecar_->Advance();
  for (auto& [key, record] : out.saves) {
    file_.erase(key);
    if (!record.empty()) {
      file_[key] = std::move(record);
    }
  }
  std::for_each(out.dials.begin(), out.dials.end(), std::bind_front(&AgentSite::Dial, this));
  for (auto& [id, frame] : out.frames) {
    Carry(links_.at(id), true, [this, link = links_.at(id), frame = std::move(frame)] {
      AtNode(link, [this, link, frame] {
        if (const Status taken = link->end->OnFrame(frame, cluster_.clock(link->node).Now());
            !taken.ok()) {
          Violated("a node does not understand an agent: " + taken.error().message);
        }
      });
    });
  }
  for (const sidecar::LinkId id : out.hangups) {
    if (const auto hung = links_.extract(id)) {
      Carry(hung.mapped(), true, [this, link = hung.mapped()] { End(link); });
    }
  }
  for (const auto& [authorization, fed] : out.fed) {
    if (on_fed) {
      on_fed(fed);
    }
  }
  for (auto& [front, reply] : out.answers.replies) {
    if (const auto waiting = open_.extract(reply.tag)) {
      waiting.mapped()(std::move(reply));
    }
  }
  for (const sidecar::Report& report : out.reports) {
    Tell(std::string("session is ") + Name(report.standing));
    if (on_report) {
      on_report(report);
    }
  }
  const BootTime wake =
      std::max(clocks_.TrueTime(std::max(sidecar_->NextWake(), Now())), now() + Millis(1));
  if (turn_at_ <= now() || wake < turn_at_) {
    turn_at_ = wake;
    scheduler_.At(wake, [this, wake, life = life_] {
      if (life == life_ && turn_at_ == wake) {
        Turn();
      }
    });
  }
}

void AgentSite::Dial(const sidecar::Dial& dial) {
  const auto link = std::make_shared<Link>();
  link->id = dial.link;
  link->node = std::stoi(dial.address);
  link->node_life = cluster_.LifeOf(link->node);
  link->life = life_;
  link->end = std::make_unique<relay::ServiceEnd>(relay::ServiceEnd::Setting{
      .caller =
          {dial.authorization.empty() ? "agent" : dial.authorization, auth::Role::kAdmin, {}, {}},
      .cluster = [] { return "cluster"; },
      .permit = [](const engine::Request& /*request*/) { return Status(); },
      .hub = &hub_,
      .wake = [this, weak = std::weak_ptr(link)] { AtNode(weak.lock(), [] {}); }});
  links_[dial.link] = link;
  std::erase_if(all_links_, [](const auto& any) { return any.expired(); });
  all_links_.push_back(link);
  Watch(link);
}

// The kernel of a node that has died, or was never there, resets the connection.
void AgentSite::Watch(const std::shared_ptr<Link>& link) {
  if (link->end == nullptr) {
    return;
  }
  if (!cluster_.IsUp(link->node) || cluster_.LifeOf(link->node) != link->node_life) {
    return End(link);
  }
  scheduler_.In(kLookAgain, [this, link] { Watch(link); });
}

void AgentSite::BreakLinks() {
  for (const auto& [id, link] : links_) {
    End(link);
  }
}

// In order, whatever the delays are.
void AgentSite::Carry(const std::shared_ptr<Link>& link, bool up, std::function<void()> arrive) {
  auto& way = link->on_the_way[up ? 1 : 0];
  way.push_back(std::move(arrive));
  scheduler_.At(std::max(now(), cut_until_) + dice_.UpTo(delay_max), [link, &way] {
    const std::function<void()> first = std::move(way.front());
    way.pop_front();
    first();
  });
}

void AgentSite::AtNode(const std::shared_ptr<Link>& link, std::function<void()> input) {
  link->at_node.push_back(std::move(input));
  scheduler_.In({}, [this, link] { Pump(link); });
}

void AgentSite::Pump(const std::shared_ptr<Link>& link) {
  if (link->end == nullptr || !cluster_.IsUp(link->node) ||
      cluster_.LifeOf(link->node) != link->node_life) {
    return link->at_node.clear();
  }
  if (cluster_.IsPaused(link->node)) {
    return scheduler_.In(kLookAgain, [this, link] { Pump(link); });
  }
  for (const std::function<void()>& input : std::exchange(link->at_node, {})) {
    input();
  }
  const BootTime boot = cluster_.clock(link->node).Now();
  link->end->Advance(boot);
  for (engine::Proposal& proposal : link->end->TakeProposals()) {
    const auto id = static_cast<relay::AskId>(proposal.tag);
    link->served[id] = cluster_.Serve(
        link->node, std::move(proposal.request), [this, link, id](engine::Reply&& reply) {
          AtNode(link, [link, id, reply = std::make_shared<engine::Reply>(std::move(reply))] {
            link->served.erase(id);
            link->end->OnReply(id, std::move(*reply));
          });
        });
  }
  for (const relay::AskId id : link->end->TakeAbandoned()) {
    if (const auto served = link->served.extract(id)) {
      cluster_.Abandon(link->node, served.mapped());
    }
  }
  if (std::string frame = link->end->TakeFrame(); !frame.empty()) {
    TellAgent(link,
              [this, id = link->id, frame = std::move(frame)] { sidecar_->OnFrame(id, frame); });
  }
  const BootTime wake = link->end->NextWake();
  if (wake != BootTime::max() &&
      (link->alarm_at <= now() || now() + (wake - boot) < link->alarm_at)) {
    link->alarm_at = now() + std::max<Duration>(wake - boot, Millis(1));
    scheduler_.At(link->alarm_at, [this, link] { Pump(link); });
  }
}

void AgentSite::TellAgent(const std::shared_ptr<Link>& link, std::function<void()> input) {
  Carry(link, false, [this, life = link->life, input = std::move(input)] {
    if (life == life_) {
      Deliver(input);
    }
  });
}

void AgentSite::End(const std::shared_ptr<Link>& link) {
  if (link->end == nullptr) {
    return;
  }
  link->end.reset();
  link->at_node.clear();
  for (const auto& [id, served] : std::exchange(link->served, {})) {
    if (cluster_.LifeOf(link->node) == link->node_life) {
      cluster_.Abandon(link->node, served);
    }
  }
  TellAgent(link, [this, id = link->id] {
    sidecar_->OnBroken(id, {ErrorCode::kUnavailable, "the connection is reset", {}, {}});
  });
}

}  // namespace holdfast::sim
