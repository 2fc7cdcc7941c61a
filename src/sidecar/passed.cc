// What the sidecar does not keep itself goes to the service as it is: reads, the keys of Redis
// clients, ids that it does not know, and leases and sessions with a longer ttl than its own
// session could stand for. Of those it only remembers how to end them when their process does.
#include "auth/authenticator.h"
#include "sidecar/sidecar.h"

namespace holdfast::sidecar {
namespace {

// The front compares the holder of a key with its caller, whom it knows under one name only.
void NameOwnKeys(engine::Reply& reply, const std::string& principal) {
  if (auto* view = relay::View<core::KeysView>(reply)) {
    for (core::KeyState& key : view->keys) {
      if (key.principal == principal) {
        key.principal = auth::kBehindAgent;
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
        NameOwnKeys(heard.reply, identity.principal);
        if (const auto call = calls_.find(id); call != calls_.end()) {
          NotePassed(call->second, heard.reply);
        }
        Answer(id, std::move(heard.reply));
      },
      now_);
  return true;
}

void Sidecar::NotePassed(const Call& call, const engine::Reply& reply) {
  const auto* command = std::get_if<core::Command>(&call.request);
  const auto* outcome = std::get_if<core::Outcome>(&reply.answer);
  if (command == nullptr || outcome == nullptr || !core::Succeeded(*outcome)) {
    return;
  }
  const auto keep = [&](const Id128& id, core::CommandBody farewell, Duration remaining) {
    if (!call.sender->linger.has_value() && !passed_.contains(id)) {
      return;
    }
    passed_[id] = {{{}, command->name_space, std::move(farewell)},
                   call.sender->authorization,
                   remaining,
                   now_ + remaining};
    processes_.Tie(id, *call.sender);
    WakeAt(id, now_ + remaining);
  };
  const auto forget = [&](const Id128& id) {
    if (passed_.erase(id) > 0) {
      processes_.Untie(id);
      WakeAt(id, kNever);
    }
  };
  const core::CommandBody& body = command->body;
  const auto* acquire = std::get_if<core::Acquire>(&body);
  const auto* granted = std::get_if<core::Granted>(outcome);
  const auto* renew = std::get_if<core::Renew>(&body);
  const auto* renewed = std::get_if<core::Renewed>(outcome);
  const auto* keep_alive = std::get_if<core::KeepAlive>(&body);
  const auto* kept = std::get_if<core::SessionKept>(outcome);
  if (acquire != nullptr && granted != nullptr && IsZero(acquire->session)) {
    keep(granted->lease_id, core::Release{acquire->resource, granted->lease_id},
         granted->remaining);
  } else if (renew != nullptr && renewed != nullptr) {
    keep(renew->lease_id, core::Release{renew->resource, renew->lease_id}, renewed->remaining);
  } else if (const auto* opened = std::get_if<core::SessionOpened>(outcome)) {
    keep(opened->session_id, core::CloseSession{opened->session_id}, opened->remaining);
  } else if (keep_alive != nullptr && kept != nullptr) {
    keep(keep_alive->session_id, core::CloseSession{keep_alive->session_id}, kept->remaining);
  } else if (const auto* release = std::get_if<core::Release>(&body)) {
    forget(release->lease_id);
  } else if (const auto* close = std::get_if<core::CloseSession>(&body)) {
    forget(close->session_id);
  }
}

// One attempt: it ends by itself otherwise, as it would without an agent.
void Sidecar::Tend(const Id128& id, Passed& passed) {
  if (now_ < passed.until) {
    return WakeAt(id, passed.until);
  }
  Identity* identity = passed.let_go ? links_.Use(passed.authorization, now_) : nullptr;
  if (identity != nullptr && identity->up) {
    links_.Ask(
        *identity, passed.farewell, {}, [](Heard& /*unheard*/) {}, now_);
  }
  processes_.Untie(id);
  passed_.erase(id);
}

}  // namespace holdfast::sidecar
