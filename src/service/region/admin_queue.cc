// Queues the admin requests that need the global tier, and runs them one at a time.
#include "service/region/admin_queue.h"

#include <utility>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/codec/forward_codec.h"

namespace holdfast::region {

InternalClient::Callback AdminRequest::Await(
    std::function<void(AdminRequest&, engine::Reply&)> on_reply) {
  HF_CHECK(!awaiting_reply, "an admin request waits for one reply at a time");
  may_have_effect = true;
  awaiting_reply = true;
  return [weak = weak_from_this(), run = std::move(on_reply)](engine::Reply& reply, BootTime) {
    if (const std::shared_ptr<AdminRequest> request = weak.lock()) {
      request->awaiting_reply = false;
      run(*request, reply);
    }
  };
}

Error AdminRequest::MakeFailure(const std::string& why) const {
  const std::string message = "region " + region + ": " + why;
  Error error = may_have_effect
                    ? UnknownOutcomeError(message + "; the request may have taken effect")
                    : UnavailableError(message + "; nothing was done");
  error.field = "global.etcd";
  return error;
}

bool AdminQueue::Add(const engine::ReplyTo& from, core::Command command, BootTime now) {
  const bool is_region_command = std::holds_alternative<core::SteerRegions>(command.body);
  HF_CHECK(is_region_command || std::holds_alternative<core::SetAlias>(command.body) ||
               std::holds_alternative<core::ChangeNamespace>(command.body),
           "only admin requests are queued");
  if (entries_.size() >= kRequestsMax) {
    client_.Respond(from,
                    {0, OverloadedError("too many requests are waiting for the global tier")});
    return false;
  }
  if (is_region_command) {
    AuditRegionCommand(command, now);
  }
  entries_.push_back({from, std::make_shared<AdminRequest>(region_, std::move(command), now)});
  return true;
}

// In the log a SteerRegions changes nothing; it is there for the audit log. A client repeats a
// command while it is pending, and those repetitions are not logged.
void AdminQueue::AuditRegionCommand(const core::Command& command, BootTime now) {
  constexpr Duration kRepetitionWindow = Seconds(10);
  ByteWriter bytes;
  codec::EncodeRequest(command, bytes);
  const auto previous = std::exchange(last_region_command_, {bytes.Take(), now});
  if (previous.first != last_region_command_.first || now - previous.second >= kRepetitionWindow) {
    client_.Propose(command, {});
  }
}

bool AdminQueue::RunOldest(const Handler& handler, const std::string& timeout_reason,
                           BootTime now) {
  HF_CHECK(!entries_.empty(), "there is a request to run");
  AdminRequest& request = *entries_.front().request;
  std::optional<AdminResponse> response = std::exchange(request.response, std::nullopt);
  if (!response.has_value() && now - request.arrived_at >= kTimeout) {
    response = request.MakeFailure(timeout_reason);
  } else if (!response.has_value() && !request.awaiting_reply) {
    response = handler(request);
    HF_CHECK(!response.has_value() || !request.awaiting_reply,
             "a handler either responds or waits for a reply");
  }
  if (!response.has_value()) {
    return false;
  }
  client_.Respond(entries_.front().from, {0, std::move(*response)});
  entries_.pop_front();
  return true;
}

void AdminQueue::OnChangesSent() {
  HF_CHECK(!entries_.empty(), "the changes belong to a request");
  entries_.front().request->may_have_effect = true;
}

void AdminQueue::FailAll(const std::string& why) {
  for (const Entry& entry : std::exchange(entries_, {})) {
    client_.Respond(entry.from, {0, entry.request->MakeFailure(why)});
  }
}

}  // namespace holdfast::region
