// The simulated network of one node of a region, and the checks of its replies.
#include "tools/sim/region_node.h"

#include <algorithm>

#include "common/base/errors.h"
#include "service/core/domains/domains.h"
#include "service/replication/forwarder.h"

namespace holdfast::sim {
namespace {

// How long keepalives take to detect a dead link.
constexpr Duration kDeadLinkTimeout = Seconds(3);

}  // namespace

// A link to a node of another region. Messages in flight keep it alive, so it can outlive both
// ends.
struct RegionNode::Link : std::enable_shared_from_this<Link> {
  Link(MultiRegionSim& of, int from_region, int to_region, int to_node, std::uint64_t link)
      : sim(of),
        from(from_region),
        to(to_region),
        node(to_node),
        incarnation(of.region(to_region).LifeOf(to_node)),
        id(link) {}

  bool IsRemoteUp() const {
    return sim.region(to).IsUp(node) && sim.region(to).LifeOf(node) == incarnation;
  }

  // Carries a frame to the other region if `outbound`, and back if not. Frames keep their order,
  // and none arrives after one that was lost.
  void Carry(bool outbound, std::function<void()> arrive) {
    const auto [a, b] = outbound ? std::pair(from, to) : std::pair(to, from);
    bool& lost = outbound ? lost_out : lost_back;
    if (!lost && !sim.IsConnected(a, b)) {
      lost = true;
      Break(kDeadLinkTimeout);
    }
    if (!lost) {
      BootTime& last_arrival = outbound ? last_arrival_out : last_arrival_back;
      last_arrival = std::max(last_arrival, sim.now() + sim.Delay(a, b));
      sim.site().scheduler().At(last_arrival, std::move(arrive));
    }
  }

  void Break(Duration after) {
    post(after, [link = id](region::RegionRouter& router) { router.OnLinkBroken(link); });
    Close(after);
  }

  void Close(Duration after) {
    sim.site().scheduler().In(after, [self = shared_from_this()] {
      self->lost_out = self->lost_back = true;
      self->RunAtRemote([self] {
        for (const auto& [tag, number] : std::exchange(self->open, {})) {
          self->sim.region(self->to).Abandon(self->node, number);
        }
      });
    });
  }

  void RunAtRemote(std::function<void()> run) {
    if (IsRemoteUp()) {
      sim.region(to).Post(node, std::move(run));
    }
  }

  void ReceiveFrame(const std::string& frame) {
    Result<engine::Forwarded> forwarded = engine::DecodeForwarded(frame);
    if (!forwarded.ok() || !forwarded->refused.empty()) {
      return sim.site().Violated("a frame between regions does not decode");
    }
    for (engine::Proposal& proposal : forwarded->proposals) {
      open[proposal.tag] = sim.region(to).Serve(
          node, std::move(proposal.request),
          [self = shared_from_this(), tag = proposal.tag](engine::Reply&& reply) {
            self->SendReply(tag, std::move(reply));
          },
          engine::Source::kOtherRegion);
    }
    for (const std::uint64_t tag : forwarded->abandoned) {
      if (const auto found = open.extract(tag); !found.empty()) {
        sim.region(to).Abandon(node, found.mapped());
      }
    }
  }

  void SendReply(std::uint64_t tag, engine::Reply&& reply) {
    open.erase(tag);
    std::vector<engine::Reply> replies;
    replies.emplace_back(std::move(reply)).tag = tag;
    Carry(false, [self = shared_from_this(), frame = engine::EncodeReplies(replies)] {
      self->post({}, [link = self->id, frame](region::RegionRouter& router) {
        router.OnFrame(link, frame);
      });
    });
  }

  MultiRegionSim& sim;
  const int from;
  const int to;
  const int node;
  const int incarnation;
  const std::uint64_t id;
  // Calls the router that has opened the link.
  std::function<void(Duration, std::function<void(region::RegionRouter&)>)> post;
  BootTime last_arrival_out{};
  BootTime last_arrival_back{};
  bool lost_out = false;
  bool lost_back = false;
  // The request numbers at the remote node, by tag.
  std::map<std::uint64_t, std::uint64_t> open;
};

RegionNode::RegionNode(MultiRegionSim& sim, int region, Node& node, const region::Options& options)
    : sim_(sim),
      region_(region),
      node_(node),
      router_(options, *node.member, *node.router, *node.watches, node, *this) {
  sim_.nodes_[{region_, node_.number}] = this;
}

RegionNode::~RegionNode() {
  sim_.nodes_.erase({region_, node_.number});
  for (const auto& [name, link] : links_) {
    link->Close(sim_.latency);
  }
}

std::function<void(Duration, std::function<void(region::RegionRouter&)>)> RegionNode::MakePoster() {
  return [this, &cluster = node_.cluster, number = node_.number, incarnation = node_.life](
             Duration delay, std::function<void(region::RegionRouter&)> input) {
    cluster.scheduler().In(delay, [this, &cluster, number, incarnation, input = std::move(input)] {
      if (cluster.LifeOf(number) == incarnation) {
        cluster.Post(number, [this, input] { input(router_); });
      }
    });
  };
}

void RegionNode::SendToTier(std::uint64_t call, const etcd::Txn& txn, Duration timeout) {
  const auto respond = [post = MakePoster(), call, responded = std::make_shared<bool>(false)](
                           Duration delay, const etcd::Answer& response) {
    post(delay, [call, responded, response](region::RegionRouter& router) {
      if (!std::exchange(*responded, true)) {
        router.OnTierResponse(call, response);
      }
    });
  };
  respond(timeout, etcd::Failure{etcd::Certainty::kUnknown, DeadlineExceededError("no answer")});
  if (!sim_.IsConnected(region_, MultiRegionSim::kTier) ||
      sim_.dice_.PerThousand(sim_.lost_per_thousand)) {
    return;
  }
  Duration delay = sim_.Delay(region_, MultiRegionSim::kTier);
  if (sim_.dice_.PerThousand(sim_.lost_per_thousand)) {
    sim_.site().Count("request to the tier late");
    delay += sim_.dice_.UpTo(4 * timeout);
  }
  sim_.site().scheduler().In(delay, [&sim = sim_, from = region_, txn, respond] {
    sim.RunInTier(txn, [&sim, from, respond](etcd::TxnResult&& result) {
      if (sim.IsConnected(MultiRegionSim::kTier, from) &&
          !sim.dice_.PerThousand(sim.lost_per_thousand)) {
        respond(sim.Delay(MultiRegionSim::kTier, from), std::move(result));
      } else if (result.succeeded) {
        sim.site().Count("renewal done and not answered");
      }
    });
  });
}

void RegionNode::WatchTier(std::uint64_t watch, etcd::Revision from) {
  watch_ = watch;
  watch_from_ = from;
  PushWatchEvents();
}

void RegionNode::PushWatchEvents() {
  etcd::WatchChanges changes;
  if (watch_ == 0 || !sim_.IsConnected(MultiRegionSim::kTier, region_) ||
      !sim_.tier_.ChangesSince(watch_from_, sim_.options.prefix, changes) ||
      changes.changes.empty()) {
    return;
  }
  watch_from_ = changes.revision + 1;
  if (sim_.dice_.PerThousand(sim_.lost_per_thousand)) {
    changes.changes.pop_back();
  }
  MakePoster()(sim_.Delay(MultiRegionSim::kTier, region_),
               [watch = watch_, changes](region::RegionRouter& router) {
                 router.OnTierWatch(watch, changes);
               });
}

void RegionNode::EndWatch() {
  MakePoster()(sim_.latency, [watch = std::exchange(watch_, 0)](region::RegionRouter& router) {
    router.OnTierWatch(watch, etcd::WatchEnd{UnavailableError("gone")});
  });
}

void RegionNode::OpenLink(const std::string& region, std::uint64_t link,
                          const std::string& address) {
  auto opened =
      std::make_shared<Link>(sim_, region_, region.front() - 'a', address.back() - '0', link);
  opened->post = MakePoster();
  links_[region] = std::move(opened);
}

void RegionNode::SendFrame(const std::string& region, std::uint64_t /*link*/, std::string frame) {
  const std::shared_ptr<Link>& link = links_.at(region);
  link->Carry(true, [link, frame = std::move(frame)] {
    if (link->IsRemoteUp()) {
      link->RunAtRemote([link, frame] { link->ReceiveFrame(frame); });
    } else {
      link->Break(link->sim.latency);
    }
  });
}

void RegionNode::CloseLink(const std::string& region) {
  links_.at(region)->Close(sim_.latency);
}

void RegionNode::RecordRequest(const engine::EngineInput& input) {
  const auto* command = std::get_if<core::Command>(&input.proposal.request);
  if (input.kind != engine::EngineInput::Kind::kPropose || command == nullptr) {
    return;
  }
  const std::pair key(input.front, input.proposal.tag);
  if (const auto* acquire = std::get_if<core::Acquire>(&command->body)) {
    lock_requests_[key] = {{command->name_space, acquire->resource}, {}, sim_.now()};
  } else if (const auto* renew = std::get_if<core::Renew>(&command->body)) {
    lock_requests_[key] = {{command->name_space, renew->resource}, renew->lease_id, sim_.now()};
  } else if (const auto* release = std::get_if<core::Release>(&command->body)) {
    sim_.rules_.OnLeaseEnded(release->lease_id);
  }
}

void RegionNode::HandleInput(engine::EngineInput&& input, engine::Source source,
                             engine::EngineOutput& output) {
  RecordRequest(input);
  router_.HandleInput(std::move(input), source, output);
}

void RegionNode::Advance() {
  if (!sim_.voters.empty()) {
    router_.OnVoterHealth(sim_.voters);
  }
  router_.Advance();
}

void RegionNode::FilterOutput(engine::EngineOutput& output) {
  router_.FilterOutput(output);
  for (const auto& [front, reply] : output.replies) {
    const auto request = lock_requests_.extract({front, reply.tag});
    if (reply.home != nullptr && reply.home->region == MultiRegionSim::NameOf(region_) &&
        node_.member->role() == engine::Role::kLeading &&
        !std::holds_alternative<Error>(reply.answer)) {
      CheckReply(*reply.home, request.empty() ? nullptr : &request.mapped(), reply);
    }
  }
}

// A client counts its lease from before the request arrived here, and allows for the drift of both
// clocks. So it relies on the lease for no longer than is recorded here.
void RegionNode::CheckReply(const engine::Home& home, const LockRequest* request,
                            const engine::Reply& reply) {
  check::DomainRules& rules = sim_.rules_;
  sim_.ReportViolation(rules.OnResponse(home.domain, {home.region, home.epoch},
                                        sim_.ListServingRegions(home.domain)));
  const auto* outcome = std::get_if<core::Outcome>(&reply.answer);
  const core::Domain* domain =
      core::FindByName(node_.member->machine().domains().topology().domains, home.domain);
  const core::DomainNamespace* entry =
      request == nullptr ? nullptr : core::FindByName(domain->namespaces, request->lock.name_space);
  if (entry == nullptr) {
    return;
  }
  const auto record_lease = [&](const Id128& lease, Duration remaining) {
    if (entry->policy.protection == core::Guarantee::kAdvisory) {
      rules.OnAdvisoryLease(
          request->lock, home.epoch, lease,
          request->at + core::SubtractClockDrift(core::SubtractClockDrift(remaining)));
    }
  };
  if (const auto* granted = std::get_if<core::Granted>(outcome)) {
    sim_.ReportViolation(rules.OnGrant(request->lock, home.epoch, granted->token, sim_.now()));
    record_lease(granted->lease_id, granted->remaining);
  } else if (const auto* renewed = std::get_if<core::Renewed>(outcome)) {
    record_lease(request->lease, renewed->remaining);
  }
}

}  // namespace holdfast::sim
