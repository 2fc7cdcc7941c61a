// Runs the session proxy and the nodes' ends of its links in virtual time.
#include "tools/sim/agent_site.h"

#include <algorithm>
#include <array>
#include <deque>
#include <utility>

#include "common/base/errors.h"
#include "service/relay/link_server.h"

namespace holdfast::sim {
namespace {

constexpr Duration kNodePollInterval = Millis(100);
// A process reconnects after this long, which is longer than any of its requests is in flight.
constexpr Duration kReconnectDelay = Millis(80);

}  // namespace

struct AgentSite::Link {
  sessions::LinkId id = 0;
  int node = 0;
  int node_life = 0;
  int incarnation = 0;                        // The start of the agent that dialed it.
  std::unique_ptr<relay::LinkServer> server;  // Null once the node has closed it.
  std::map<relay::MessageId, std::uint64_t> served;
  std::array<std::deque<std::function<void()>>, 2> in_transit;  // To the agent, and to the node.
  std::vector<std::function<void()>> node_inputs;  // Inputs that wait while the node is paused.
  BootTime alarm_at{};
};

AgentSite::AgentSite(Cluster& cluster, engine::WatchHub& hub, const std::string& name,
                     std::uint64_t seed, sessions::Options options)
    : Site(seed, {&cluster, name + ": "}),
      cluster_(cluster),
      hub_(hub),
      options_(std::move(options)) {
  options_.seed = seed;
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

// Events that never ran may own a link and outlive the hub, so the links unsubscribe here.
AgentSite::~AgentSite() {
  for (const std::weak_ptr<Link>& any : all_links_) {
    if (const std::shared_ptr<Link> link = any.lock()) {
      link->server.reset();
      link->in_transit = {};
      link->node_inputs.clear();
    }
  }
}

void AgentSite::Start(int /*node*/) {
  Result<sessions::SavedState> restored = sessions::DecodeRecords(file_, options_.grace);
  if (!restored.ok()) {
    return Violated("an agent cannot read what it has saved");
  }
  if (!restored->holds.empty()) {
    Count("holds taken up after a restart");
  }
  proxy_.emplace(options_, static_cast<Clock&>(*this), std::move(*restored));
  Step();
}

void AgentSite::Kill(int /*node*/) {
  ++incarnation_;
  for (const auto& [id, link] : std::exchange(links_, {})) {
    Transmit(link, true, [this, closed = link] { CloseAtNode(closed); });
  }
  proxy_.reset();
  processes_.clear();
  open_.clear();
  inputs_.clear();
  paused_until_ = {};
  step_at_ = {};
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
    known->second = ++last_connection_;
    proxy_->OnConnectionOpened(last_connection_);
  }
  engine::Sender sender = sender_of(process);
  sender.connection = known->second;
  const std::uint64_t tag = ++last_tag_;
  open_[tag] = std::move(reply);
  DeliverToAgent([this, tag, request = std::move(request), sender] {
    proxy_->Submit(1, {tag, request, std::make_shared<const engine::Sender>(sender)});
  });
  return tag;
}

void AgentSite::Abandon(int /*node*/, std::uint64_t number) {
  if (open_.erase(number) > 0) {
    DeliverToAgent([this, number] { proxy_->Abandon(1, number); });
  }
}

void AgentSite::CloseConnection(const std::string& process) {
  const auto known = processes_.find(process);
  if (known == processes_.end()) {
    return;
  }
  DeliverToAgent([this, connection = known->second] { proxy_->OnConnectionClosed(connection); });
  scheduler_.In(kReconnectDelay, [this, process, connection = known->second] {
    if (const auto still = processes_.find(process);
        still != processes_.end() && still->second == connection) {
      processes_.erase(still);
    }
  });
}

void AgentSite::DeliverToAgent(std::function<void()> input) {
  inputs_.push_back(std::move(input));
  scheduler_.At(paused_until_, [this, incarnation = incarnation_] {
    if (incarnation == incarnation_) {
      Step();
    }
  });
}

// Gives the proxy its queued inputs, carries out its output, and schedules the next step.
void AgentSite::Step() {
  if (IsPaused(0)) {
    return DeliverToAgent([] {});
  }
  for (const std::function<void()>& input : std::exchange(inputs_, {})) {
    input();
  }
  sessions::Output out = proxy_->Advance();
  for (auto& [key, record] : out.saves) {
    file_.erase(key);
    if (!record.empty()) {
      file_[key] = std::move(record);
    }
  }
  std::for_each(out.dials.begin(), out.dials.end(), std::bind_front(&AgentSite::Dial, this));
  for (auto& [id, outgoing] : out.frames) {
    Transmit(links_.at(id), true, [this, link = links_.at(id), frame = std::move(outgoing)] {
      DeliverToNode(link, [this, link, frame] {
        if (const Status status = link->server->OnFrame(frame, cluster_.clock(link->node).Now());
            !status.ok()) {
          Violated("a node does not understand an agent: " + status.error().message);
        }
      });
    });
  }
  for (const sessions::LinkId id : out.hangups) {
    if (const auto closed = links_.extract(id)) {
      Transmit(closed.mapped(), true, [this, link = closed.mapped()] { CloseAtNode(link); });
    }
  }
  for (const auto& [authorization, batch] : out.events) {
    if (on_events) {
      on_events(batch);
    }
  }
  for (auto& [front, reply] : out.responses.replies) {
    if (const auto waiting = open_.extract(reply.tag)) {
      waiting.mapped()(std::move(reply));
    }
  }
  for (const sessions::StateChange& change : out.state_changes) {
    Tell(std::string("session is ") + Name(change.state));
    if (on_state_change) {
      on_state_change(change);
    }
  }
  const BootTime wake =
      std::max(clocks_.TrueTime(std::max(proxy_->NextWake(), Now())), now() + Millis(1));
  if (step_at_ <= now() || wake < step_at_) {
    step_at_ = wake;
    scheduler_.At(wake, [this, wake, incarnation = incarnation_] {
      if (incarnation == incarnation_ && step_at_ == wake) {
        Step();
      }
    });
  }
}

void AgentSite::Dial(const sessions::Dial& dial) {
  const auto link = std::make_shared<Link>();
  link->id = dial.link;
  link->node = std::stoi(dial.address);
  link->node_life = cluster_.LifeOf(link->node);
  link->incarnation = incarnation_;
  link->server = std::make_unique<relay::LinkServer>(relay::LinkServer::Options{
      .caller =
          {dial.authorization.empty() ? "agent" : dial.authorization, auth::Role::kAdmin, {}, {}},
      .cluster = [] { return "cluster"; },
      .permit = [](const engine::Request& /*request*/) { return Status(); },
      .hub = &hub_,
      .wake = [this, weak = std::weak_ptr(link)] { DeliverToNode(weak.lock(), [] {}); }});
  links_[dial.link] = link;
  std::erase_if(all_links_, [](const auto& any) { return any.expired(); });
  all_links_.push_back(link);
  PollNode(link);
}

// The kernel of a node that has died, or was never up, resets the connection.
void AgentSite::PollNode(const std::shared_ptr<Link>& link) {
  if (link->server == nullptr) {
    return;
  }
  if (!cluster_.IsUp(link->node) || cluster_.LifeOf(link->node) != link->node_life) {
    return CloseAtNode(link);
  }
  scheduler_.In(kNodePollInterval, [this, link] { PollNode(link); });
}

void AgentSite::BreakLinks() {
  for (const auto& [id, link] : links_) {
    CloseAtNode(link);
  }
}

// Delivers after a random delay, but in order for each direction.
void AgentSite::Transmit(const std::shared_ptr<Link>& link, bool to_node,
                         std::function<void()> arrive) {
  auto& queue = link->in_transit[to_node ? 1 : 0];
  queue.push_back(std::move(arrive));
  scheduler_.At(std::max(now(), cut_until_) + dice_.UpTo(delay_max), [link, &queue] {
    const std::function<void()> first = std::move(queue.front());
    queue.pop_front();
    first();
  });
}

void AgentSite::DeliverToNode(const std::shared_ptr<Link>& link, std::function<void()> input) {
  link->node_inputs.push_back(std::move(input));
  scheduler_.In({}, [this, link] { StepNode(link); });
}

// Runs the node's end of a link: its inputs, its proposals, its next frame and its timer.
void AgentSite::StepNode(const std::shared_ptr<Link>& link) {
  if (link->server == nullptr || !cluster_.IsUp(link->node) ||
      cluster_.LifeOf(link->node) != link->node_life) {
    return link->node_inputs.clear();
  }
  if (cluster_.IsPaused(link->node)) {
    return scheduler_.In(kNodePollInterval, [this, link] { StepNode(link); });
  }
  for (const std::function<void()>& input : std::exchange(link->node_inputs, {})) {
    input();
  }
  const BootTime boot = cluster_.clock(link->node).Now();
  link->server->Advance(boot);
  for (engine::Proposal& proposal : link->server->TakeProposals()) {
    const auto id = static_cast<relay::MessageId>(proposal.tag);
    link->served[id] = cluster_.Serve(
        link->node, std::move(proposal.request), [this, link, id](engine::Reply&& reply) {
          DeliverToNode(link,
                        [link, id, reply = std::make_shared<engine::Reply>(std::move(reply))] {
                          link->served.erase(id);
                          link->server->OnReply(id, std::move(*reply));
                        });
        });
  }
  for (const relay::MessageId id : link->server->TakeAbandoned()) {
    if (const auto served = link->served.extract(id)) {
      cluster_.Abandon(link->node, served.mapped());
    }
  }
  if (std::string frame = link->server->TakeFrame(); !frame.empty()) {
    SendToAgent(link,
                [this, id = link->id, frame = std::move(frame)] { proxy_->OnFrame(id, frame); });
  }
  const BootTime wake = link->server->NextWake();
  if (wake != BootTime::max() &&
      (link->alarm_at <= now() || now() + (wake - boot) < link->alarm_at)) {
    link->alarm_at = now() + std::max<Duration>(wake - boot, Millis(1));
    scheduler_.At(link->alarm_at, [this, link] { StepNode(link); });
  }
}

void AgentSite::SendToAgent(const std::shared_ptr<Link>& link, std::function<void()> input) {
  Transmit(link, false, [this, incarnation = link->incarnation, input = std::move(input)] {
    if (incarnation == incarnation_) {
      DeliverToAgent(input);
    }
  });
}

void AgentSite::CloseAtNode(const std::shared_ptr<Link>& link) {
  if (link->server == nullptr) {
    return;
  }
  link->server.reset();
  link->node_inputs.clear();
  for (const auto& [id, served] : std::exchange(link->served, {})) {
    if (cluster_.LifeOf(link->node) == link->node_life) {
      cluster_.Abandon(link->node, served);
    }
  }
  SendToAgent(link, [this, id = link->id] {
    proxy_->OnLinkBroken(id, UnavailableError("the connection is reset"));
  });
}

}  // namespace holdfast::sim
