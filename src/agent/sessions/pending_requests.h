// The requests of local processes that have no response yet.
//
// A request that cannot be handled now, for example during a failover, is deferred and tried again
// whenever something has changed. Later requests of the same connection wait behind it, so that a
// process sees its requests take effect in order. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "agent/sessions/connection_table.h"
#include "agent/sessions/request_index.h"
#include "agent/sessions/state.h"
#include "agent/sessions/timers.h"

namespace holdfast::sessions {

struct PendingRequest {
  PendingId id = 0;
  engine::ReplyTo reply_to;
  engine::Request request;
  std::shared_ptr<const engine::Sender> sender;
  BootTime arrived{};
  Duration wait{};  // For an acquire, how long it may wait in the queue of the lock.
  bool deferred = false;
  // It has already ended a hold or session here, so an error must not claim that nothing was done.
  bool has_effect = false;
  MessageId forwarded_as = 0;  // Its message to the service, if it was forwarded.
  Id128 hold{};                // The hold whose message to the service it waits for, if any.
};

// A request together with what its handler needs to know about the caller.
struct RequestContext {
  PendingRequest& pending;
  Identity& identity;
  const std::string& name_space;

  RequestKey KeyOf(const std::string& request_id) const {
    return {identity.principal, name_space, request_id};
  }
  // Whether the caller may see the holds and local sessions of this shared session.
  bool BelongsTo(const SharedSession& shared) const {
    return shared.principal == identity.principal && shared.name_space == name_space;
  }
};

// What a handler has done with a request.
enum class Disposition : std::uint8_t {
  kHandled,   // It was answered, or it will be when the service responds.
  kDeferred,  // It cannot proceed yet, and the handler will be called again.
};

class PendingRequests {
 public:
  static constexpr std::size_t kRequestsMax = 100'000;
  // A request fails if it is still deferred this long after its arrival.
  static constexpr Duration kDeferTimeout = Seconds(2);

  struct Hooks {
    // Makes one attempt to handle a request.
    std::function<Disposition(PendingRequest&)> handle;
    // Runs just before the response to a command goes out.
    std::function<void(const core::Command&)> on_command_done;
  };

  // The references must outlive this object.
  PendingRequests(Timers& timers, ConnectionTable& connections, Output& out, Hooks hooks)
      : timers_(timers), connections_(connections), out_(out), hooks_(std::move(hooks)) {}

  // Handles or defers a new request, which must have a sender. Beyond kRequestsMax it is refused.
  void Submit(engine::FrontId front, engine::Proposal&& proposal);
  // Tries the deferred requests again, in the order of their arrival.
  void RetryDeferred();
  // Fails the requests that have reached kDeferTimeout, each with the error that `why` gives.
  void FailOverdue(const std::function<Error(const PendingRequest&)>& why);
  // Returns when FailOverdue next has work to do.
  BootTime NextWake() const;

  // These return null if the request is not pending.
  PendingRequest* Find(PendingId id);
  PendingRequest* FindByTag(engine::FrontId front, std::uint64_t tag);

  // Sends the response and deletes the request. An id that is 0 or no longer pending is ignored.
  // All three return kHandled, so that a handler can return their result.
  Disposition Respond(PendingId id, engine::Reply&& reply);
  Disposition Respond(const RequestContext& context, core::Outcome outcome);
  // Also counts the command as one that would have gone into the log without an agent.
  Disposition RespondLocally(const RequestContext& context, core::Outcome outcome);
  // Deletes a request without a response.
  void Remove(PendingRequest& pending);

  std::uint64_t local_responses() const { return local_responses_; }

 private:
  void ClearDeferred(PendingRequest& pending);

  Timers& timers_;
  ConnectionTable& connections_;
  Output& out_;
  const Hooks hooks_;

  std::map<PendingId, PendingRequest> requests_;
  std::map<std::pair<engine::FrontId, std::uint64_t>, PendingId> by_tag_;
  PendingId last_id_ = 0;
  std::set<PendingId> deferred_;
  std::map<ConnectionId, std::size_t> deferred_per_connection_;
  std::uint64_t local_responses_ = 0;
};

}  // namespace holdfast::sessions
