// Pieces that the conversions of all services share: reading fields with typed errors, writing
// times and holders.
#pragma once

#include <string>
#include <string_view>

#include "common/base/id.h"
#include "common/base/lock_name.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/api/convert.h"
#include "service/core/command.h"
#include "service/core/locks/process.h"
#include "service/core/outcome.h"

namespace google::protobuf {
class Duration;
class Timestamp;
}  // namespace google::protobuf

namespace holdfast::v1 {
class ClientContext;
class Holder;
class Process;
class Refusal;
class Run;
class Share;
class Waiter;
}  // namespace holdfast::v1

namespace holdfast::api {

// Reads fields one after the other and keeps the first error.
class FieldReader {
 public:
  // Not negative and well-formed. What exceeds 30 years is cut to 30 years: every limit lies below,
  // and the check that knows the field's own limit names it.
  void ReadDuration(const char* field, const google::protobuf::Duration& value, Duration& out);
  // As above, but 0 is refused: leaving the field out is how one asks for the default.
  void ReadPositiveDuration(const char* field, const google::protobuf::Duration& value,
                            Duration& out);
  // 32 lower-case hexadecimal digits, not all zero.
  void ReadId(const char* field, std::string_view text, Id128& out);
  // Checks the optional reason of an administrator's request.
  void CheckReason(std::string_view reason);
  void Require(bool condition, const char* field, const char* limit, const char* message);

  // The command or query if no field failed and core::Validate accepts it.
  Result<EngineRequest> Finish(core::Command&& command);
  Result<EngineRequest> Finish(core::Query&& query);

  const Status& status() const { return status_; }

 private:
  Status status_;
};

core::ClientContext ReadClient(const v1::ClientContext& client);

void WriteDuration(Duration value, google::protobuf::Duration& out);
void WriteTime(WallTime value, google::protobuf::Timestamp& out);
void WriteHolder(const core::HolderView& holder, v1::Holder& out);
void WriteShare(const core::Share& share, v1::Share& out);
// Writes the fields `shared` and `slot` of a grant or a holder, unless it is exclusive.
template <typename Message>
void WriteSharedHold(const std::optional<core::SharedHold>& hold, Message& out) {
  if (hold.has_value()) {
    WriteShare(hold->share, *out.mutable_shared());
    out.mutable_shared()->set_generation(hold->generation);
    if (hold->slot.has_value()) {
      out.set_slot(*hold->slot);
    }
  }
}
// Writes the field `sharing`, unless the lock is not shared.
template <typename Message>
void WriteSharing(const std::optional<core::SharingView>& sharing, Message& out) {
  if (sharing.has_value()) {
    out.mutable_sharing()->set_holders(sharing->holders);
    out.mutable_sharing()->set_delayed_holds(sharing->delayed);
    out.mutable_sharing()->set_permits_in_use(sharing->permits);
    out.mutable_sharing()->set_limit(sharing->limit);
  }
}
void WriteRun(const core::RunView& view, v1::Run& out);
void WriteRefusal(const core::Refused& refused, v1::Refusal& out);
// Writes everything but the process, which only some views have.
void WriteWaiter(const core::WaiterView& waiter, v1::Waiter& out);
void WriteProcess(const core::Process& process, v1::Process& out);
void WriteNamespace(const std::string& name, core::NamespaceResult result,
                    const core::Policy& policy, v1::NamespaceResponse& out);
template <typename Message>
void WriteHome(const engine::Reply& reply, Message& out) {
  if (reply.home != nullptr) {
    out.set_domain(reply.home->domain);
    out.set_region(reply.home->region);
  }
}

// What is inside a reply; its error, and kNotFound if the namespace does not exist.
Result<core::Outcome*> OutcomeIn(engine::Reply& reply, std::string_view name_space);
Result<core::View*> ViewIn(engine::Reply& reply, std::string_view name_space);
Error NoNamespace(std::string_view name_space);
// A reply of a kind that the verb cannot have: a defect.
Error UnexpectedReply(const char* verb);

// The same for an answer that has one kind only.
template <typename Kind>
Result<Kind*> OutcomeOf(engine::Reply& reply, std::string_view name_space, const char* verb) {
  const Result<core::Outcome*> outcome = OutcomeIn(reply, name_space);
  if (!outcome.ok()) {
    return outcome.error();
  }
  Kind* kind = std::get_if<Kind>(*outcome);
  return kind == nullptr ? Result<Kind*>(UnexpectedReply(verb)) : Result<Kind*>(kind);
}
template <typename Kind>
Result<Kind*> ViewOf(engine::Reply& reply, std::string_view name_space, const char* verb) {
  const Result<core::View*> view = ViewIn(reply, name_space);
  if (!view.ok()) {
    return view.error();
  }
  Kind* kind = std::get_if<Kind>(*view);
  return kind == nullptr ? Result<Kind*>(UnexpectedReply(verb)) : Result<Kind*>(kind);
}

// Fills in what the caller may leave out.
template <typename Request>
void SetDefaultNamespace(Request& request) {
  if (request.namespace_().empty()) {
    request.set_namespace_("default");
  }
}
// Replaces the lock name of a request by its escaped form. An invalid name is left as it is, for
// core::Validate to reject.
template <typename Request>
void EscapeResource(Request& request) {
  if (!IsEscapedLockName(request.resource())) {
    request.set_resource(EscapedLockName(request.resource()));
  }
}
template <typename Request>
void SetRequestId(Request& request) {
  if (request.request_id().empty()) {
    request.set_request_id(ToHex(RandomId()));
  }
}

}  // namespace holdfast::api
