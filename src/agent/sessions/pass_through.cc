// What the sidecar does not keep itself goes to the service as it is: reads, the keys of Redis
// clients, ids that it does not know, and leases and sessions with a longer ttl than its own
// session could stand for. Of those it only remembers how to end them when their process does.
#include "agent/sessions/session_proxy.h"
#include "common/auth/authenticator.h"

namespace holdfast::sidecar {
namespace {

// The front compares the holder of a key with its caller, of whom it knows neither the name nor the
// rights. It takes a key without an owner for one that may be changed from any address.
void MarkOwnKeys(engine::Reply& reply, const Identity& identity) {
  if (auto* view = relay::View<core::KeysView>(reply)) {
    for (core::KeyState& key : view->keys) {
      if (key.principal != identity.principal) {
        continue;
      }
      key.principal = auth::kBehindAgent;
      if (identity.rights.has_value() && identity.rights->any_address) {
        key.owner.clear();
      }
    }
  }
}

}  // namespace

bool Sidecar::PassOn(const Asker& asker, const engine::Request& request) {
  if (!asker.identity.up) {
    return false;
  }
  asker.call.asking = links_.Ask(
      asker.identity, request, asker.call.waits,
      [this, id = asker.call.id, &identity = asker.identity](Heard& heard) {
        MarkOwnKeys(heard.reply, identity);
        if (const auto call = calls_.find(id); call != calls_.end()) {
          NotePassed(call->second, heard.reply);
        }
        Answer(id, std::move(heard.reply));
      },
      now_);
  return true;
}

// Once it was passed on, a request id stays the service's, whatever could be done with it here now.
bool Sidecar::PassAcquire(const Asker& asker, const core::Acquire& command) {
  if (!asker.identity.up) {
    return false;
  }
  RequestKey key(asker.identity.principal, asker.name_space, command.request_id);
  if (const auto [at, is_new] = passed_requests_.insert(std::move(key)); is_new) {
    passed_in_order_.push_back(at);
  }
  if (passed_in_order_.size() > kRememberedMax) {
    passed_requests_.erase(passed_in_order_.front());
    passed_in_order_.pop_front();
  }
  return PassOn(asker, asker.call.request);
}

// A renewal or a keepalive. It changes hands before the service is asked: else the close of the
// connection that had it could overtake the answer.
bool Sidecar::PassRenewal(const Asker& asker, const Id128& id, core::Outcome if_ended) {
  const auto found = passed_.find(id);
  if (found != passed_.end() && found->second.ended) {
    return Answer(asker, std::move(if_ended));
  }
  if (found != passed_.end() && asker.identity.up && processes_.Tie(id, *asker.call.sender)) {
    Passed& passed = found->second;
    passed.authorization = asker.identity.authorization;
    passed.until = now_ + passed.ttl;
    passed.let_go = false;
  }
  return PassOn(asker, asker.call.request);
}

void Sidecar::NotePassed(const Call& call, engine::Reply& reply) {
  const auto* acquire = relay::Asked<core::Acquire>(call.request);
  const auto* granted = relay::Outcome<core::Granted>(reply);
  const auto* keep_alive = relay::Asked<core::KeepAlive>(call.request);
  auto* kept = relay::Outcome<core::SessionKept>(reply);
  const auto keep = [&](const Id128& id, const std::string& resource, Duration ttl) {
    if (call.sender->linger.has_value() || passed_.contains(id)) {
      Passed& passed = passed_[id] = {std::get<core::Command>(call.request).name_space, resource,
                                      ttl, call.sender->authorization, now_ + ttl};
      processes_.Tie(id, *call.sender);
      out_.saves.emplace_back(id, RecordOf(passed));
      WakeAt(id, passed.until);
    }
  };
  if (acquire != nullptr && granted != nullptr && IsZero(acquire->session)) {
    keep(granted->lease_id, acquire->resource, granted->ttl);
  } else if (const auto* opened = relay::Outcome<core::SessionOpened>(reply)) {
    keep(opened->session_id, {}, opened->ttl);
  } else if (kept != nullptr && kept->alive && keep_alive != nullptr) {
    // A session outlives its ttl while the service is away, and is forgotten here meanwhile.
    const auto known = passed_.find(keep_alive->session_id);
    if (known == passed_.end()) {
      keep(keep_alive->session_id, {}, kept->remaining);
    } else if (known->second.ended) {
      *kept = {false, {}, core::Cause::kSessionClosed, kept->revocations};
    }
  } else if (const auto* release = relay::Asked<core::Release>(call.request)) {
    ForgetPassed(release->lease_id);
  } else if (const auto* close = relay::Asked<core::CloseSession>(call.request)) {
    ForgetPassed(close->session_id);
  }
}

void Sidecar::ForgetPassed(const Id128& id) {
  if (passed_.contains(id)) {
    processes_.Untie(id);
    WakeAt(id, kNever);
    out_.saves.emplace_back(id, "");
    passed_.erase(id);
  }
}

// One attempt: it ends by itself otherwise, as it would without an agent.
void Sidecar::Tend(const Id128& id, Passed& passed) {
  if (now_ < passed.until) {
    return WakeAt(id, passed.until);
  }
  Identity* identity =
      std::exchange(passed.let_go, false) ? links_.Use(passed.authorization, now_) : nullptr;
  if (identity == nullptr || !identity->up) {
    return ForgetPassed(id);
  }
  core::Command farewell{{}, passed.name_space, core::CloseSession{id}};
  if (!passed.resource.empty()) {
    farewell.body = core::Release{passed.resource, id};
  }
  links_.Ask(
      *identity, farewell, {}, [](Heard& /*unheard*/) {}, now_);
  // A batch applies renewals first, so none may follow until that is surely done.
  passed.ended = true;
  passed.until = now_ + passed.ttl;
  WakeAt(id, passed.until);
}

}  // namespace holdfast::sidecar
