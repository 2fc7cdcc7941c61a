#include "tools/sim/lease_load.h"

#include <utility>

namespace holdfast::sim {
namespace {

constexpr const char* kLeaseName = "controller";
constexpr Duration kLeaseDuration = Seconds(4);
// An elector relies on its lease for a little less, because its clock may be slow.
constexpr Duration kLeadTime = Millis(3800);
constexpr Duration kLateReleaseTime = 3 * kLeaseDuration;
constexpr Duration kElectorTimeout = Seconds(5);

}  // namespace

void LeaseLoad::Prepare() {
  for (const char* identity : {"east", "west", "north"}) {
    Read(electors_.emplace_back(Elector{identity}));
  }
}

void LeaseLoad::ReadAfter(Elector& elector, Duration delay) {
  site_.scheduler().In(delay, [this, &elector, generation = ++elector.generation] {
    if (elector.generation == generation && !ending_) {
      Read(elector);
    }
  });
}

void LeaseLoad::Send(Elector& elector, EngineRequest request, OnElectorReply on_reply) {
  ReadAfter(elector, kElectorTimeout);
  const int node = static_cast<int>(dice_.Below(static_cast<std::uint64_t>(site_.size())));
  auto deliver = [this, &elector, on_reply, sent = site_.now(),
                  generation = elector.generation](engine::Reply&& reply) {
    if (elector.generation == generation) {
      (this->*on_reply)(elector, sent, reply);
    }
  };
  // Sometimes a request is slow, so that the object changes between its read and its write.
  site_.scheduler().In(dice_.UpTo(Millis(dice_.OneIn(15) ? 1500 : 2)),
                       [this, node, request = std::move(request), deliver] {
                         if (site_.IsUp(node) && !site_.IsPaused(node)) {
                           site_.Serve(node, request, deliver);
                         }
                       });
}

void LeaseLoad::Read(Elector& elector) {
  if (dice_.OneIn(60)) {
    core::Acquire acquire;
    acquire.resource = kLeaseName;
    acquire.request_id = elector.identity + std::to_string(elector.generation);
    acquire.ttl = Seconds(1);
    return Send(elector, core::Command{"native", "default", acquire}, &LeaseLoad::OnWritten);
  }
  Send(elector, core::Query(core::ReadLeases{{"default", kLeaseName}}), &LeaseLoad::OnRead);
}

void LeaseLoad::OnRead(Elector& elector, BootTime /*sent*/, const engine::Reply& reply) {
  const auto* view = std::get_if<core::LeasesView>(std::get_if<core::View>(&reply.answer));
  if (view == nullptr) {
    return ReadAfter(elector, Millis(300));
  }
  const bool exists = !view->objects.empty();
  const core::LeaseObject seen = exists ? view->objects.front() : core::LeaseObject{};
  const bool is_own = seen.content.holder == elector.identity;
  const bool is_free = seen.content.holder.empty() && !seen.other_holder.has_value();
  const bool releases_late =
      !is_own && !is_free && site_.now() < elector.may_release_until && dice_.OneIn(2);
  if (!is_own && !is_free && !releases_late && !dice_.OneIn(4)) {
    return ReadAfter(elector, dice_.UpTo(Seconds(1)));
  }
  core::WriteLease write{.resource = kLeaseName,
                         .create = !exists,
                         .expected = {seen.version, seen.uid},
                         .content = {elector.identity, seen.content.transitions + (is_own ? 0 : 1)},
                         .ttl = kLeaseDuration};
  if (releases_late || (is_own && dice_.OneIn(8))) {
    elector.leads_until = {};
    elector.may_release_until = {};
    if (is_own && dice_.OneIn(4)) {
      return Send(
          elector,
          core::Command{"controller", "default", core::DeleteLease{kLeaseName, write.expected}},
          &LeaseLoad::OnWritten);
    }
    write.content.holder.clear();
  }
  Send(elector, core::Command{"controller", "default", write}, &LeaseLoad::OnWritten);
}

void LeaseLoad::OnWritten(Elector& elector, BootTime sent, const engine::Reply& reply) {
  const auto* changed = std::get_if<core::LeaseChanged>(std::get_if<core::Outcome>(&reply.answer));
  if (changed != nullptr && changed->ttl > Duration{} && site_.now() < sent + kLeadTime) {
    CheckNobodyLeads(elector.identity);
    elector.leads_until = sent + kLeadTime;
    elector.may_release_until = sent + kLateReleaseTime;
    ++confirmations_;
  }
  // Sometimes an elector stalls for longer than its lease.
  ReadAfter(elector, dice_.UpTo(dice_.OneIn(15) ? 2 * kLeaseDuration : Seconds(1)));
}

void LeaseLoad::CheckNobodyLeads(const std::string& except) {
  for (const Elector& elector : electors_) {
    if (elector.identity != except && site_.now() < elector.leads_until) {
      site_.Violated("I7: a Kubernetes Lease passes on while an elector may rely on it");
    }
  }
}

void LeaseLoad::CheckWrite(const core::WriteLease& write, const core::LeaseChanged& changed) {
  const core::LeaseObject object = changed.object.value_or(core::LeaseObject{});
  if (written_.has_value()) {
    if (!changed.created && write.expected.version < written_->version) {
      site_.Violated("I4: a Kubernetes Lease is overwritten by a client that has not read it");
    }
    if (object.content.transitions < written_->content.transitions) {
      site_.Violated("I2: the leaseTransitions of a Kubernetes Lease have fallen");
    }
    if (changed.result == core::LeaseResult::kRenewed &&
        object.content.holder != written_->content.holder) {
      site_.Violated("I2: a Kubernetes Lease has a new holder without a new token");
    }
  }
  written_ = object;
}

void LeaseLoad::OnApplied(const core::Batch& batch, const core::Applied& applied) {
  for (const core::Event& event : applied.events) {
    if (event.kind == core::EventKind::kGranted && event.resource == kLeaseName) {
      CheckNobodyLeads(event.value);
    }
  }
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    const auto* write = std::get_if<core::WriteLease>(&batch.commands[i].body);
    const auto* changed = std::get_if<core::LeaseChanged>(&applied.outcomes[i]);
    if (changed != nullptr) {
      site_.Count(std::string("Kubernetes Lease ") + core::LeaseResultName(changed->result));
    }
    if (write != nullptr && changed != nullptr && changed->Succeeded()) {
      CheckWrite(*write, *changed);
    }
  }
}

void LeaseLoad::CheckAtEnd() {
  const std::uint64_t before = confirmations_;
  if (!site_.RunUntil([&] { return confirmations_ > before; }, Seconds(60))) {
    site_.Violated("liveness: no elector gets the Kubernetes Lease");
  }
  ending_ = true;
  site_.RunFor(Seconds(2));
}

}  // namespace holdfast::sim
