// Forwards requests to the service unchanged, and tracks the leases and sessions that they create.
#include "agent/sessions/pass_through.h"

#include <utility>

#include "common/auth/authenticator.h"
#include "common/base/check.h"

namespace holdfast::sessions {
namespace {

// The RESP front compares the holder of a Redis key with its caller, but at an agent it knows
// neither the caller's name nor its rights. So the caller's own keys get the placeholder name that
// the front uses. The front takes a key without an owner for one that any address may change.
void MarkOwnKeys(engine::Reply& reply, const Identity& identity) {
  if (auto* view = relay::ViewAs<core::KeysView>(reply)) {
    for (core::KeyState& key : view->keys) {
      if (key.principal != identity.principal) {
        continue;
      }
      key.principal = auth::kBehindAgent;
      if (identity.rights.any_address) {
        key.owner.clear();
      }
    }
  }
}

}  // namespace

void PassThrough::Restore(std::map<Id128, PassThroughLease> saved) {
  HF_CHECK(leases_.empty(), "pass-through leases are restored before the first request");
  leases_ = std::move(saved);
  for (auto& [id, lease] : leases_) {
    lease.expires_at = timers_.now() + lease.ttl;
    timers_.WakeAt(id, lease.expires_at);
  }
}

Disposition PassThrough::ForwardAs(const RequestContext& context, const engine::Request& request) {
  if (!context.identity.up) {
    return Disposition::kDeferred;
  }
  HF_CHECK(context.pending.forwarded_as == 0, "a request is forwarded only once");
  context.pending.forwarded_as = links_.Send(
      context.identity, request, context.pending.wait,
      [this, id = context.pending.id, &identity = context.identity](Response& response) {
        MarkOwnKeys(response.reply, identity);
        if (const PendingRequest* pending = requests_.Find(id)) {
          TrackResponse(*pending, response.reply);
        }
        requests_.Respond(id, std::move(response.reply));
      },
      timers_.now());
  return Disposition::kHandled;
}

Disposition PassThrough::ForwardAcquire(const RequestContext& context,
                                        const core::Acquire& command) {
  if (!context.identity.up) {
    return Disposition::kDeferred;
  }
  if (const auto [at, is_new] = forwarded_acquires_.insert(context.KeyOf(command.request_id));
      is_new) {
    forwarded_order_.push_back(at);
  }
  if (forwarded_order_.size() > RequestIndex::kFinishedMax) {
    forwarded_acquires_.erase(forwarded_order_.front());
    forwarded_order_.pop_front();
  }
  return Forward(context);
}

Disposition PassThrough::ForwardRenewal(const RequestContext& context, const Id128& id,
                                        core::Outcome if_released) {
  PassThroughLease* lease = Find(id);
  if (lease != nullptr && lease->released) {
    return requests_.Respond(context, std::move(if_released));
  }
  // The lease moves to this connection before the renewal is sent. Otherwise the close of its
  // previous connection could overtake the response and release it.
  if (lease != nullptr && context.identity.up &&
      connections_.SetOwner(id, *context.pending.sender)) {
    lease->authorization = context.identity.authorization;
    lease->expires_at = timers_.now() + lease->ttl;
    lease->disconnected = false;
  }
  return Forward(context);
}

PassThroughLease* PassThrough::Find(const Id128& id) {
  const auto found = leases_.find(id);
  return found != leases_.end() ? &found->second : nullptr;
}

// Starts or stops tracking a lease or session, as the response to a forwarded command requires.
void PassThrough::TrackResponse(const PendingRequest& pending, engine::Reply& reply) {
  const auto* acquire = relay::RequestAs<core::Acquire>(pending.request);
  const auto* granted = relay::OutcomeAs<core::Granted>(reply);
  const auto* keep_alive = relay::RequestAs<core::KeepAlive>(pending.request);
  auto* kept = relay::OutcomeAs<core::SessionKept>(reply);
  if (acquire != nullptr && granted != nullptr && IsZero(acquire->session)) {
    Track(pending, granted->lease_id, acquire->resource, granted->ttl);
  } else if (const auto* opened = relay::OutcomeAs<core::SessionOpened>(reply)) {
    Track(pending, opened->session_id, {}, opened->ttl);
  } else if (kept != nullptr && kept->alive && keep_alive != nullptr) {
    // During an outage of the service a session outlives its ttl, so the agent may have forgotten
    // it.
    const PassThroughLease* session = Find(keep_alive->session_id);
    if (session == nullptr) {
      Track(pending, keep_alive->session_id, {}, kept->remaining);
    } else if (session->released) {
      *kept = {false, {}, core::Cause::kSessionClosed, kept->revocations};
    }
  } else if (const auto* release = relay::RequestAs<core::Release>(pending.request)) {
    Forget(release->lease_id);
  } else if (const auto* close = relay::RequestAs<core::CloseSession>(pending.request)) {
    Forget(close->session_id);
  }
}

void PassThrough::Track(const PendingRequest& pending, const Id128& id, const std::string& resource,
                        Duration ttl) {
  const engine::Sender& sender = *pending.sender;
  if (!sender.linger.has_value() && !leases_.contains(id)) {
    return;  // It lingers forever, so the agent will never have to end it.
  }
  PassThroughLease& lease = leases_[id];
  lease = {std::get<core::Command>(pending.request).name_space, resource, ttl, sender.authorization,
           timers_.now() + ttl};
  connections_.SetOwner(id, sender);
  out_.saves.emplace_back(id, EncodeRecord(lease));
  timers_.WakeAt(id, lease.expires_at);
}

void PassThrough::Forget(const Id128& id) {
  if (leases_.contains(id)) {
    connections_.ClearOwner(id);
    timers_.Cancel(id);
    out_.saves.emplace_back(id, "");
    leases_.erase(id);
  }
}

bool PassThrough::OnTimer(const Id128& id) {
  PassThroughLease* lease = Find(id);
  if (lease == nullptr) {
    return false;
  }
  if (timers_.now() < lease->expires_at) {
    timers_.WakeAt(id, lease->expires_at);
  } else {
    ReleaseOrForget(id, *lease);
  }
  return true;
}

// The agent makes one attempt. If that fails, the lease expires as it would without an agent.
void PassThrough::ReleaseOrForget(const Id128& id, PassThroughLease& lease) {
  const BootTime now = timers_.now();
  Identity* identity =
      std::exchange(lease.disconnected, false) ? links_.Use(lease.authorization, now) : nullptr;
  if (identity == nullptr || !identity->up) {
    return Forget(id);
  }
  core::Command release{{}, lease.name_space, core::CloseSession{id}};
  if (!lease.resource.empty()) {
    release.body = core::Release{lease.resource, id};
  }
  links_.Send(
      *identity, release, {}, [](Response& /*response*/) {}, now);
  // The service applies the renewals of a batch first, so a later renewal could overtake this
  // release. The agent therefore refuses renewals itself for one more ttl.
  lease.released = true;
  lease.expires_at = now + lease.ttl;
  timers_.WakeAt(id, lease.expires_at);
}

}  // namespace holdfast::sessions
