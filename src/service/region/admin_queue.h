// The queue of admin requests that need the global tier: region commands, changes of a domain's
// namespaces, and aliases.
//
// Requests run one at a time. A handler is called again and again for the oldest one. Each time it
// compares the request with the log and the tier, and either takes the next step or returns the
// response. A request that has not finished after a few seconds fails. No I/O; not thread-safe.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "service/region/internal_client.h"

namespace holdfast::region {

using AdminResponse = decltype(engine::Reply::answer);

// One request, and how far it has come. It must be owned by a shared_ptr.
struct AdminRequest : std::enable_shared_from_this<AdminRequest> {
  AdminRequest(std::string region_name, core::Command its_command, BootTime now)
      : region(std::move(region_name)), command(std::move(its_command)), arrived_at(now) {}

  // Returns the callback for a command that a handler sends on behalf of this request. The handler
  // is not called again until the reply has arrived. `on_reply` runs only if the request still
  // exists by then.
  InternalClient::Callback Await(std::function<void(AdminRequest&, engine::Reply&)> on_reply);
  // Returns the error for a request that cannot finish: UNKNOWN_OUTCOME if it may have had an
  // effect, and UNAVAILABLE if not.
  Error MakeFailure(const std::string& why) const;

  const std::string region;  // The name of this region, for messages.
  core::Command command;
  const BootTime arrived_at;
  // Whether something was sent or logged for the request, so that it may have had an effect.
  bool may_have_effect = false;
  // Whether the callback from Await has not run yet.
  bool awaiting_reply = false;
  // Set by such a callback to end the request.
  std::optional<AdminResponse> response;

  // For namespaces: whether the log has a command that names the caller, and whether the log has
  // deleted the namespace.
  bool audited = false;
  bool deleted_in_log = false;
  // For aliases: whether another region has raised the token floor of the target's domain, and the
  // log's response, which is held back until the tier has recorded the result.
  bool remote_floor_raised = false;
  std::optional<AdminResponse> alias_response;
};

class AdminQueue {
 public:
  static constexpr std::size_t kRequestsMax = 64;
  // This is shorter than the time for which a client waits for one attempt.
  static constexpr Duration kTimeout = Millis(2800);

  // Takes the next step of a request. Returns the response when the request has finished.
  using Handler = std::function<std::optional<AdminResponse>(AdminRequest&)>;

  // `client` must outlive the queue.
  AdminQueue(InternalClient& client, std::string region)
      : client_(client), region_(std::move(region)) {}

  // Queues a SteerRegions, a SetAlias or a ChangeNamespace. If the queue is full, it responds with
  // OVERLOADED and returns false.
  bool Add(const engine::ReplyTo& from, core::Command command, BootTime now);
  // Advances the oldest request, which must exist, and returns whether it has been responded to.
  // `timeout_reason` explains the error if its time is up.
  bool RunOldest(const Handler& handler, const std::string& timeout_reason, BootTime now);
  // Records that a transaction with changes for the oldest request is being sent to the tier.
  void OnChangesSent();
  // Responds to all requests with an error.
  void FailAll(const std::string& why);

  bool empty() const { return entries_.empty(); }

 private:
  struct Entry {
    engine::ReplyTo from;
    std::shared_ptr<AdminRequest> request;
  };

  void AuditRegionCommand(const core::Command& command, BootTime now);

  InternalClient& client_;
  const std::string region_;
  std::deque<Entry> entries_;
  // The encoded form of the last SteerRegions, and when it arrived.
  std::pair<std::string, BootTime> last_region_command_;
};

}  // namespace holdfast::region
