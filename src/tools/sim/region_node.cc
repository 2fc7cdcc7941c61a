#include "tools/sim/region_node.h"

#include <algorithm>

#include "common/base/errors.h"
#include "service/core/domains/domains.h"
#include "service/replication/forwarder.h"

namespace holdfast::sim {
namespace {

constexpr Duration kLinkSilenceNoticed = Seconds(3);  // of a link, by its keepalives

}  // namespace

// To a node of another region. It outlives both ends, in what is on its way.
struct GlobeNode::Link : std::enable_shared_from_this<Link> {
  Link(Globe& of, int from_region, int to_region, int to_node, std::uint64_t link)
      : globe(of),
        from(from_region),
        to(to_region),
        node(to_node),
        life(of.region(to_region).LifeOf(to_node)),
        id(link) {}

  bool IsThere() const {
    return globe.region(to).IsUp(node) && globe.region(to).LifeOf(node) == life;
  }

  // Frames keep their order, and none comes behind one that was lost.
  void Carry(bool out, std::function<void()> arrive) {
    const auto [a, b] = out ? std::pair(from, to) : std::pair(to, from);
    bool& lost = out ? lost_out : lost_back;
    if (!lost && !globe.Passes(a, b)) {
      lost = true;
      Break(kLinkSilenceNoticed);
    }
    if (!lost) {
      BootTime& clear_at = out ? clear_out : clear_back;
      clear_at = std::max(clear_at, globe.now() + globe.Delay(a, b));
      globe.site().scheduler().At(clear_at, std::move(arrive));
    }
  }

  void Break(Duration after) {
    post(after, [link = id](region::Border& border) { border.OnBroken(link); });
    Close(after);
  }

  void Close(Duration after) {
    globe.site().scheduler().In(after, [self = shared_from_this()] {
      self->lost_out = self->lost_back = true;
      self->AtOtherEnd([self] {
        for (const auto& [tag, number] : std::exchange(self->open, {})) {
          self->globe.region(self->to).Abandon(self->node, number);
        }
      });
    });
  }

  void AtOtherEnd(std::function<void()> run) {
    if (IsThere()) {
      globe.region(to).Post(node, std::move(run));
    }
  }

  void Arrive(const std::string& frame) {
    Result<engine::Forwarded> forwarded = engine::DecodeForwarded(frame);
    if (!forwarded.ok() || !forwarded->refused.empty()) {
      return globe.site().Violated("a frame between regions does not decode");
    }
    for (engine::Proposal& proposal : forwarded->proposals) {
      open[proposal.tag] = globe.region(to).Serve(
          node, std::move(proposal.request),
          [self = shared_from_this(), tag = proposal.tag](engine::Reply&& reply) {
            self->Answer(tag, std::move(reply));
          },
          engine::Source::kAbroad);
    }
    for (const std::uint64_t tag : forwarded->abandoned) {
      if (const auto found = open.extract(tag); !found.empty()) {
        globe.region(to).Abandon(node, found.mapped());
      }
    }
  }

  void Answer(std::uint64_t tag, engine::Reply&& reply) {
    open.erase(tag);
    std::vector<engine::Reply> replies;
    replies.emplace_back(std::move(reply)).tag = tag;
    Carry(false, [self = shared_from_this(), frame = engine::EncodeReplies(replies)] {
      self->post({},
                 [link = self->id, frame](region::Border& border) { border.OnFrame(link, frame); });
    });
  }

  Globe& globe;
  const int from;
  const int to;
  const int node;
  const int life;
  const std::uint64_t id;
  std::function<void(Duration, std::function<void(region::Border&)>)> post;  // to where it begins
  BootTime clear_out{};
  BootTime clear_back{};
  bool lost_out = false;
  bool lost_back = false;
  std::map<std::uint64_t, std::uint64_t> open;  // the numbers of the other end, by tag
};

GlobeNode::GlobeNode(Globe& globe, int region, Node& node, const region::Options& options)
    : globe_(globe),
      region_(region),
      node_(node),
      border_(options, *node.member, *node.router, *node.watches, node, *this) {
  globe_.nodes_[{region_, node_.number}] = this;
}

GlobeNode::~GlobeNode() {
  globe_.nodes_.erase({region_, node_.number});
  for (const auto& [name, link] : links_) {
    link->Close(globe_.latency);
  }
}

std::function<void(Duration, std::function<void(region::Border&)>)> GlobeNode::Poster() {
  return [this, &cluster = node_.cluster, number = node_.number, life = node_.life](
             Duration delay, std::function<void(region::Border&)> input) {
    cluster.scheduler().In(delay, [this, &cluster, number, life, input = std::move(input)] {
      if (cluster.LifeOf(number) == life) {
        cluster.Post(number, [this, input] { input(border_); });
      }
    });
  };
}

void GlobeNode::Send(std::uint64_t call, const etcd::Txn& txn, Duration timeout) {
  const auto answer = [post = Poster(), call, answered = std::make_shared<bool>(false)](
                          Duration delay, const etcd::Answer& given) {
    post(delay, [call, answered, given](region::Border& border) {
      if (!std::exchange(*answered, true)) {
        border.OnAnswer(call, given);
      }
    });
  };
  answer(timeout, etcd::Failure{etcd::Certainty::kUnknown, DeadlineExceededError("no answer")});
  if (!globe_.Passes(region_, Globe::kTier) || globe_.dice_.PerThousand(globe_.lost_per_thousand)) {
    return;
  }
  Duration delay = globe_.Delay(region_, Globe::kTier);
  if (globe_.dice_.PerThousand(globe_.lost_per_thousand)) {
    globe_.site().Count("request to the tier late");
    delay += globe_.dice_.UpTo(4 * timeout);
  }
  globe_.site().scheduler().In(delay, [&globe = globe_, from = region_, txn, answer] {
    globe.RunInTier(txn, [&globe, from, answer](etcd::TxnResult&& result) {
      if (globe.Passes(Globe::kTier, from) && !globe.dice_.PerThousand(globe.lost_per_thousand)) {
        answer(globe.Delay(Globe::kTier, from), std::move(result));
      } else if (result.succeeded) {
        globe.site().Count("renewal done and not answered");
      }
    });
  });
}

void GlobeNode::Watch(std::uint64_t watch, etcd::Revision from) {
  watch_ = watch;
  watch_from_ = from;
  PushNews();
}

void GlobeNode::PushNews() {
  etcd::WatchChanges changes;
  if (watch_ == 0 || !globe_.Passes(Globe::kTier, region_) ||
      !globe_.tier_.ChangesSince(watch_from_, globe_.options.prefix, changes) ||
      changes.changes.empty()) {
    return;
  }
  watch_from_ = changes.revision + 1;
  if (globe_.dice_.PerThousand(globe_.lost_per_thousand)) {
    changes.changes.pop_back();
  }
  Poster()(globe_.Delay(Globe::kTier, region_),
           [watch = watch_, changes](region::Border& border) { border.OnNews(watch, changes); });
}

void GlobeNode::EndWatch() {
  Poster()(globe_.latency, [watch = std::exchange(watch_, 0)](region::Border& border) {
    border.OnNews(watch, etcd::WatchEnd{UnavailableError("gone")});
  });
}

void GlobeNode::Connect(const std::string& region, std::uint64_t link, const std::string& address) {
  auto made =
      std::make_shared<Link>(globe_, region_, region.front() - 'a', address.back() - '0', link);
  made->post = Poster();
  links_[region] = std::move(made);
}

void GlobeNode::Send(const std::string& region, std::uint64_t /*link*/, std::string frame) {
  const std::shared_ptr<Link>& link = links_.at(region);
  link->Carry(true, [link, frame = std::move(frame)] {
    if (link->IsThere()) {
      link->AtOtherEnd([link, frame] { link->Arrive(frame); });
    } else {
      link->Break(link->globe.latency);
    }
  });
}

void GlobeNode::Close(const std::string& region) {
  links_.at(region)->Close(globe_.latency);
}

void GlobeNode::Note(const engine::EngineInput& input) {
  const auto* command = std::get_if<core::Command>(&input.proposal.request);
  if (input.kind != engine::EngineInput::Kind::kPropose || command == nullptr) {
    return;
  }
  const std::pair key(input.front, input.proposal.tag);
  if (const auto* acquire = std::get_if<core::Acquire>(&command->body)) {
    asked_[key] = {{command->name_space, acquire->resource}, {}, globe_.now()};
  } else if (const auto* renew = std::get_if<core::Renew>(&command->body)) {
    asked_[key] = {{command->name_space, renew->resource}, renew->lease_id, globe_.now()};
  } else if (const auto* release = std::get_if<core::Release>(&command->body)) {
    globe_.rules_.OnLetGo(release->lease_id);
  }
}

void GlobeNode::Take(engine::EngineInput&& input, engine::Source source,
                     engine::EngineOutput& output) {
  Note(input);
  border_.Take(std::move(input), source, output);
}

void GlobeNode::Advance() {
  if (!globe_.voters.empty()) {
    border_.OnVoters(globe_.voters);
  }
  border_.Advance();
}

void GlobeNode::Review(engine::EngineOutput& output) {
  border_.Review(output);
  for (const auto& [front, reply] : output.replies) {
    const auto asked = asked_.extract({front, reply.tag});
    if (reply.home != nullptr && reply.home->region == Globe::NameOf(region_) &&
        node_.member->role() == engine::Role::kLeading &&
        !std::holds_alternative<Error>(reply.answer)) {
      Check(*reply.home, asked.empty() ? nullptr : &asked.mapped(), reply);
    }
  }
}

// A client counts a promise from before it arrived here, and allows for the clocks.
void GlobeNode::Check(const engine::Home& home, const Asked* asked, const engine::Reply& reply) {
  check::DomainRules& rules = globe_.rules_;
  globe_.Check(rules.OnAnswer(home.domain, {home.region, home.epoch}, globe_.Serving(home.domain)));
  const auto* outcome = std::get_if<core::Outcome>(&reply.answer);
  const core::Domain* domain =
      core::FindNamed(node_.member->machine().domains().world().domains, home.domain);
  const core::DomainNamespace* entry =
      asked == nullptr ? nullptr : core::FindNamed(domain->namespaces, asked->lock.name_space);
  if (entry == nullptr) {
    return;
  }
  const auto promise = [&](const Id128& lease, Duration remaining) {
    if (entry->policy.protection == core::Guarantee::kAdvisory) {
      rules.OnPromise(asked->lock, home.epoch, lease,
                      asked->at + core::Shrunk(core::Shrunk(remaining)));
    }
  };
  if (const auto* granted = std::get_if<core::Granted>(outcome)) {
    globe_.Check(rules.OnGrant(asked->lock, home.epoch, granted->token, globe_.now()));
    promise(granted->lease_id, granted->remaining);
  } else if (const auto* renewed = std::get_if<core::Renewed>(outcome)) {
    promise(asked->lease, renewed->remaining);
  }
}

}  // namespace holdfast::sim
