#include "tools/sim/node.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/planted.h"
#include "service/journal/snapshot_store.h"
#include "tools/sim/snapshot_checker.h"

namespace holdfast::sim {
namespace {

constexpr Duration kMemorySyncedEvery = Seconds(1);
constexpr Duration kDisk = Millis(50);          // a snapshot to the disk, or over the network
constexpr std::size_t kChunkBytes = 300;        // snapshots have a few thousand here
constexpr Duration kBreakNoticed = Seconds(2);  // of a link on which nothing passes

}  // namespace

void Node::StartProcess(const engine::MemberOptions& options) {
  auto opened = engine::NodeDirectory::Open(*files, kDataDirectory);
  if (!opened.ok()) {
    cluster.Violated("I5: a node's directory does not open: " + opened.error().message);
    return;
  }
  auto state = (*opened)->Load();
  if (!state.ok()) {
    cluster.Violated("I5: a node's directory does not load: " + state.error().message);
    return;
  }
  auto remembered = engine::LogMemoryFile::Open(*files, kDataDirectory);
  if (!remembered.ok()) {
    cluster.Violated("I2: what a node remembers does not open: " + remembered.error().message);
    return;
  }
  // A start that fails must keep no file open, because the disk of a node that is down can be
  // replaced.
  directory = std::move(*opened);
  memory = std::move(*remembered);
  member = std::make_unique<engine::Member>(*this, *this, options, std::move(*state),
                                            directory->log_id(), memory->loaded());
  endpoints.emplace(
      etcd::EndpointSet::Options{.addresses = {"etcd0", "etcd1", "etcd2"},
                                 .prefix = options.prefix + "/",
                                 .known_log = member->known_log(),
                                 .first = static_cast<std::size_t>(number % kEtcdMembers)},
      Now());
  router.emplace(*member, *this);
  if (cluster.make_interceptor) {
    watches = std::make_unique<engine::WatchHub>();
    interceptor = cluster.make_interceptor(*this);
  }
  role_ = engine::Role::kJoining;
  deposed_ = false;
  append_in_flight = false;
}

void Node::EndProcess() {
  for (const auto& [front, peer] : peer_fronts_) {
    Node& from = cluster.At(peer.from);
    cluster.scheduler_.In(cluster.Delay(), [this, &from, link = peer.link, life_then = peer.life] {
      if (from.life == life_then) {
        cluster.Deliver(from, [link](Node& to) { to.router->OnBroken(link, to.output); });
      }
    });
  }
  if (link_.has_value()) {
    cluster.At(link_->to).OnLinkGone(number, life, link_->id);
  }
  interceptor.reset();
  watches.reset();
  router.reset();
  member.reset();
  directory.reset();
  memory.reset();
  output.replies.clear();
  open.clear();
  peer_fronts_.clear();
  link_.reset();
  fetch_ = {};
  receiver_ = {};
  watch = 0;
  paused_until = BootTime{};
  turn_at = BootTime{};
  ++life;
}

void Node::Turn() {
#ifdef HOLDFAST_PLANTED_BUGS
  PlantedNode() = number;
#endif
  if (interceptor) {
    interceptor->Advance();
  }
  if (const std::optional<std::uint64_t> damaged = directory->Scrub(Now())) {
    cluster.Count("damaged snapshot found");
    member->OnSnapshotDamaged(*damaged);
  }
  member->Advance();
  router->Flush(output);
  engine::EngineOutput own = member->TakeOutput();
  std::move(own.replies.begin(), own.replies.end(), std::back_inserter(output.replies));
  if (interceptor) {
    interceptor->FilterOutput(output);
  }
  if (IsZero(directory->log_id()) && !IsZero(member->log_id())) {
    (void)directory->SetLogId(member->log_id());
  }
  SendReplies();
}

BootTime Node::NextWake() const {
  return interceptor ? std::min(member->NextWake(),
                                std::max(interceptor->NextWake(), clocks.Boot(cluster.now())))
                     : member->NextWake();
}

void Node::Take(engine::EngineInput&& input, engine::Source source) {
  if (interceptor) {
    interceptor->HandleInput(std::move(input), source, output);
  } else {
    router->Take(std::move(input), source, output);
  }
}

void Node::SendReplies() {
  std::map<engine::FrontId, std::vector<engine::Reply>> to_peers;
  std::vector<std::pair<OnReply, engine::Reply>> to_clients;
  for (auto& [front, reply] : output.replies) {
    if (front == kTestFront) {
      cluster.replies_.insert_or_assign(reply.tag, std::move(reply));
    } else if (front == kClientFront) {
      if (const auto found = open.find(reply.tag); found != open.end()) {
        to_clients.emplace_back(std::move(found->second), std::move(reply));
        open.erase(found);
      }
    } else {
      to_peers[front].push_back(std::move(reply));
    }
  }
  output.replies.clear();
  for (auto& [front, replies] : to_peers) {
    const auto found = peer_fronts_.find(front);
    if (found == peer_fronts_.end()) {
      continue;
    }
    PeerFront& peer = found->second;
    Node& to = cluster.At(peer.from);
    if (cluster.Apart(*this, to)) {
      continue;  // the other end notices
    }
    peer.clear_at = std::max(peer.clear_at, cluster.now() + cluster.Delay());
    cluster.scheduler_.At(peer.clear_at, [this, &to, to_life = peer.life, link = peer.link,
                                          frame = engine::EncodeReplies(replies)] {
      if (to.life == to_life) {
        cluster.Deliver(to,
                        [link, frame](Node& it) { it.router->OnFrame(link, frame, it.output); });
      }
    });
  }
  for (auto& [on_reply, reply] : to_clients) {
    on_reply(std::move(reply));
  }
}

void Node::Send(engine::CallId id, const etcd::Txn& txn, Duration timeout) {
  cluster.Send(*this, id, txn, timeout);
}

void Node::OnApplied(const core::Batch& batch, const core::Applied& applied,
                     std::vector<core::Event>& events) {
  append_in_flight = append_in_flight && role_ != engine::Role::kLeading;
  cluster.Applied(batch, applied, member->machine());
  if (member->role() == engine::Role::kLeading) {
    cluster.ObserveOwnBatch(number, batch, applied, member->machine());
  }
  if (watches) {
    watches->Publish(batch.index, batch.wall, events);
  }
}

void Node::OnRole(engine::Role role) {
  if (role_ == engine::Role::kLeading && role == engine::Role::kJoining) {
    cluster.Count(append_in_flight ? "deposed while in flight" : "leader deposed");
    deposed_ = true;
    append_in_flight = false;
  }
  if (role == engine::Role::kLeading) {
    cluster.Count(deposed_ ? "leadership lost and regained" : "leadership begun");
  }
  role_ = role;
  cluster.Tell(Address() + " is " + engine::RoleName(role));
}

void Node::Remember(const engine::LogMemory& seen) {
  (void)memory->Write(seen);
  if (cluster.now() - memory_synced_at >= kMemorySyncedEvery && memory->BeginSync()) {
    memory_synced_at = cluster.now();
    (void)memory->Sync();
  }
}

void Node::SaveSnapshot(const journal::SnapshotHeader& header, const core::Machine& machine) {
  cluster.scheduler_.In(kDisk, [this, header, state = machine.Capture(), life_then = life] {
    if (life != life_then) {
      return;
    }
    CheckSnapshotCrashes(cluster, *files, kDataDirectory, header, state, 1);
    if (cluster.dice_.PerThousand(cluster.nastiness_.failed_syncs)) {
      files->FailNextSync();
      cluster.Count("snapshot sync failed");
    }
    const auto saved = directory->Save(header, state, {.records_per_extent = kRecordsPerExtent});
    cluster.Deliver(*this, [saved](Node& node) { node.member->OnSnapshotSaved(saved); });
  });
}

void Node::CopySnapshot(const engine::SnapshotSource& source) {
  cluster.scheduler_.In(kDisk, [this, source, life_then = life] {
    if (life != life_then) {
      return;
    }
    const auto saved =
        directory->Copy(source, std::bind_front(&Node::CallPeer, this, source.address), [] {});
    cluster.Count(saved.ok() ? "snapshot copied" : "snapshot copy failed");
    cluster.Deliver(*this, [saved](Node& node) { node.member->OnSnapshotSaved(saved); });
  });
}

Status Node::CallPeer(const std::string& address, const engine::SnapshotRequest& request,
                      const engine::ChunkSink& sink) {
  const Error interrupted = UnavailableError("the transfer was interrupted");
  Status taken;
  const auto carry = [&](const engine::SnapshotChunk& chunk) {
    if (chunk.extent.has_value() && chunk.data.empty()) {
      cluster.Count("known extent not copied");
    }
    const bool breaks =
        !chunk.data.empty() && cluster.dice_.PerThousand(cluster.nastiness_.broken_links);
    taken = breaks ? interrupted : sink(chunk);
    return taken;
  };
  const Node* peer = Reach(address);
  const bool is_sent =
      peer != nullptr && engine::SendSnapshot({*peer->files, kDataDirectory}, request, carry).ok();
  if (is_sent && cluster.dice_.PerThousand(cluster.nastiness_.failed_syncs)) {
    files->FailNextSync();
    cluster.Count("snapshot sync failed");
  }
  return is_sent || !taken.ok() ? taken : interrupted;
}

void Node::FetchSnapshot(std::uint64_t index, const std::vector<std::string>& addresses) {
  cluster.Count("standby behind the trim");
  fetch_ = {index, {addresses.rbegin(), addresses.rend()}, nullptr, 0, std::nullopt};
  AskNextSource();
}

bool Node::Reaches(const Node& other) const {
  return other.up() && cluster.now() >= other.paused_until && !cluster.Apart(*this, other);
}

Node* Node::Reach(const std::string& address) const {
  const auto found = std::find_if(cluster.nodes_.begin(), cluster.nodes_.end(),
                                  [&](const auto& other) { return other->Address() == address; });
  return found != cluster.nodes_.end() && Reaches(**found) ? found->get() : nullptr;
}

bool Node::OpenSource(const std::string& address) {
  if (Reach(address) == nullptr) {
    return false;
  }
  Node& source = *Reach(address);
  Result<engine::SnapshotSender> opened =
      engine::SnapshotSender::Open(journal::SnapshotStore(*source.files, kDataDirectory),
                                   receiver_.Wanted(fetch_.index_min), kChunkBytes);
  if (!opened.ok()) {
    return false;
  }
  fetch_.source = &source;
  fetch_.source_life = source.life;
  fetch_.sender = std::move(*opened);
  return true;
}

void Node::AskNextSource() {
  bool found = false;
  while (!found && !fetch_.sources.empty()) {
    found = OpenSource(fetch_.sources.back());
    fetch_.sources.pop_back();
    if (!found) {
      cluster.Count("snapshot source unavailable");
    }
  }
  cluster.scheduler_.In(found ? kDisk : cluster.Delay(), [this, found, life_then = life] {
    if (life != life_then) {
      return;
    }
    cluster.Deliver(*this, [found](Node& node) {
      if (found) {
        node.TakeChunk();
      } else {
        node.member->OnSnapshotFailed();
      }
    });
  });
}

void Node::TakeChunk() {
  if (fetch_.source->life != fetch_.source_life || !Reaches(*fetch_.source) ||
      cluster.dice_.PerThousand(cluster.nastiness_.broken_links)) {
    cluster.Count("snapshot broke off");
    AskNextSource();
    return;
  }
  const std::optional<engine::SnapshotChunk> chunk = fetch_.sender->Next();
  if (chunk.has_value()) {
    if (chunk->offset > 0 && received_from_ != fetch_.source) {
      cluster.Count("snapshot resumed from another source");
    }
    received_from_ = fetch_.source;
    if (const Status taken = receiver_.Take(*chunk); !taken.ok()) {
      cluster.Violated("a chunk of a snapshot is refused: " + taken.error().message);
      return;
    }
  }
  if (receiver_.Complete(fetch_.index_min)) {
    InstallSnapshot(receiver_.Finish());
    return;
  }
  cluster.scheduler_.In(Millis(1) + cluster.Delay(), [this, life_then = life] {
    if (life == life_then) {
      cluster.Deliver(*this, [](Node& node) { node.TakeChunk(); });
    }
  });
}

void Node::InstallSnapshot(journal::Snapshot&& snapshot) {
  auto machine = core::Machine::Load(snapshot.payload);
  if (!machine.ok()) {
    cluster.Violated("I10: a snapshot does not load: " + machine.error().message);
    return;
  }
  CheckSnapshotCrashes(cluster, *files, kDataDirectory, snapshot.header, (*machine)->Image(), 1);
  const Result<journal::SnapshotHeader> saved = directory->Save(
      snapshot.header, (*machine)->Image(), {.records_per_extent = kRecordsPerExtent});
  if (!saved.ok()) {
    AskNextSource();
    return;
  }
  if (saved->extent_bytes > 0) {
    cluster.Count("snapshot with extents installed");
  }
  cluster.Count("snapshot installed");
  member->OnSnapshotInstalled(snapshot.header, std::move(*machine));
}

void Node::Connect(std::uint64_t link, const std::string& address) {
  for (const auto& other : cluster.nodes_) {
    if (other->Address() == address) {
      link_ = Link{link, other->number, other->life, cluster.now()};
    }
  }
}

void Node::Send(std::uint64_t link, std::string frame) {
  HF_CHECK(link_.has_value() && link_->id == link, "frames go over the link that is open");
  Node& to = cluster.At(link_->to);
  const bool cut = cluster.Apart(*this, to);
  if (cut || cluster.dice_.PerThousand(cluster.nastiness_.broken_links)) {
    cluster.Count("link broken");
    BreakLink(cut ? kBreakNoticed : cluster.Delay());
    return;
  }
  if (!to.up() || to.life != link_->to_life) {
    BreakLink(cluster.Delay());
    return;
  }
  link_->clear_at = std::max(link_->clear_at, cluster.now() + cluster.Delay());
  cluster.scheduler_.At(link_->clear_at, [this, &to, to_life = to.life, from_life = life, link,
                                          frame = std::move(frame)] {
    if (to.life == to_life) {
      cluster.Deliver(to, [from = number, from_life, link, frame](Node& it) {
        it.OnForwarded(from, from_life, link, frame);
      });
    }
  });
}

void Node::BreakLink(Duration after) {
  const std::uint64_t link = link_->id;
  cluster.At(link_->to).OnLinkGone(number, life, link);
  cluster.scheduler_.In(after, [this, link, life_then = life] {
    if (life == life_then) {
      cluster.Deliver(*this, [link](Node& node) { node.router->OnBroken(link, node.output); });
    }
  });
}

void Node::Close() {
  if (link_.has_value()) {
    cluster.At(link_->to).OnLinkGone(number, life, link_->id);
    link_.reset();
  }
}

void Node::OnForwarded(int from, int from_life, std::uint64_t link, const std::string& frame) {
  auto front = std::find_if(peer_fronts_.begin(), peer_fronts_.end(), [&](const auto& entry) {
    return entry.second.Is(from, from_life, link);
  });
  if (front == peer_fronts_.end()) {
    front =
        peer_fronts_.emplace(next_front_++, PeerFront{from, from_life, link, cluster.now()}).first;
  }
  Result<engine::Forwarded> forwarded = engine::DecodeForwarded(frame);
  if (!forwarded.ok()) {
    cluster.Violated("a frame between nodes does not decode");
    return;
  }
  using Kind = engine::EngineInput::Kind;
  for (engine::Reply& refused : forwarded->refused) {
    output.replies.emplace_back(front->first, std::move(refused));
  }
  for (engine::Proposal& proposal : forwarded->proposals) {
    Take({Kind::kPropose, front->first, std::move(proposal)}, engine::Source::kPeerNode);
  }
  for (const std::uint64_t tag : forwarded->abandoned) {
    Take({Kind::kAbandon, front->first, engine::Proposal{tag, {}}}, engine::Source::kPeerNode);
  }
}

void Node::OnLinkGone(int from, int from_life, std::uint64_t link) {
  cluster.scheduler_.In(cluster.Delay(), [this, from, from_life, link, life_then = life] {
    if (life != life_then) {
      return;
    }
    cluster.Deliver(*this, [from, from_life, link](Node& node) {
      for (auto at = node.peer_fronts_.begin(); at != node.peer_fronts_.end(); ++at) {
        if (at->second.Is(from, from_life, link)) {
          node.Take({engine::EngineInput::Kind::kFrontGone, at->first, {}},
                    engine::Source::kPeerNode);
          node.peer_fronts_.erase(at);
          return;
        }
      }
    });
  });
}

}  // namespace holdfast::sim
