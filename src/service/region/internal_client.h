// How the region controller sends requests of its own, to its log and to other regions, and how it
// responds to the admin requests that it has handled.
#pragma once

#include <functional>
#include <variant>

#include "service/engine/admission.h"
#include "service/engine/front.h"

namespace holdfast::region {

class InternalClient {
 public:
  // Runs exactly once, unless CancelCallbacks comes first, and never from inside Propose or Send.
  using Callback = std::function<void(engine::Reply& reply, BootTime now)>;

  virtual ~InternalClient() = default;

  // Proposes a command to this region's log. The node must be the leader. `callback` may be empty.
  virtual void Propose(core::Command command, Callback callback) = 0;
  // Sends a request to another region. If no response has arrived by the deadline, the request
  // fails, and later requests go to another node of that region.
  virtual void Send(const core::Region& to, engine::Request request, BootTime deadline,
                    Callback callback) = 0;
  // Responds to the caller of an admin request.
  virtual void Respond(const engine::ReplyTo& to, engine::Reply&& reply) = 0;

  // Fails the requests to other regions whose deadline has passed.
  virtual void ExpireRequests(BootTime now) = 0;
  // Drops the callbacks of all open requests, because the objects that they use are going away.
  virtual void CancelCallbacks() = 0;
};

// Returns the outcome in a reply, or null if the reply holds anything else.
template <typename Kind>
Kind* OutcomeIn(engine::Reply& reply) {
  return std::get_if<Kind>(std::get_if<core::Outcome>(&reply.answer));
}
// Returns the response to a DescribeRegions query, or null if the reply holds anything else.
inline core::RegionsView* RegionsIn(engine::Reply& reply) {
  return std::get_if<core::RegionsView>(std::get_if<core::View>(&reply.answer));
}

}  // namespace holdfast::region
