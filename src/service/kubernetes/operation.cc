#include "service/kubernetes/operation.h"

#include <utility>

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/kubernetes/lease_body.h"
#include "service/kubernetes/lease_json.h"
#include "service/kubernetes/status.h"

namespace holdfast::kubernetes {
namespace {

constexpr std::size_t kListBytesMax = std::size_t{16} << 20U;
constexpr int kPatchAttemptsMax = 8;

}  // namespace

Operation::Operation(ApiRequest request, std::string principal)
    : request_(std::move(request)), principal_(std::move(principal)) {
  HF_CHECK(request_.verb != ApiRequest::Verb::kWatch, "a watch is a LeaseWatch");
  HF_CHECK(request_.command.has_value() == (request_.verb == ApiRequest::Verb::kChange),
           "exactly the changes have a command");
}

core::DeleteLease* Operation::deletion() {
  return request_.command ? std::get_if<core::DeleteLease>(&*request_.command) : nullptr;
}

engine::Request Operation::Begin() const {
  if (request_.command.has_value()) {
    return core::Command{principal_, request_.scope.name_space, *request_.command};
  }
  if (request_.verb == ApiRequest::Verb::kGetNamespace) {
    return core::Query(core::GetNamespace{request_.scope.name_space});
  }
  return core::Query(core::ReadLeases{request_.scope, request_.cursor.name_space,
                                      request_.cursor.name, kObjectsPerQuery});
}

Operation::Step Operation::OnReply(const engine::Reply& reply, WallTime now) {
  if (const auto* error = std::get_if<Error>(&reply.answer)) {
    return OnError(*error);
  }
  if (const auto* outcome = std::get_if<core::Outcome>(&reply.answer)) {
    return OnOutcome(*outcome, now);
  }
  const auto& view = std::get<core::View>(reply.answer);
  if (const auto* leases = std::get_if<core::LeasesView>(&view)) {
    return request_.verb == ApiRequest::Verb::kList ? OnPage(*leases, now) : OnObject(*leases, now);
  }
  return OnNamespace(view);
}

Operation::Step Operation::OnNamespace(const core::View& view) {
  const auto* found = std::get_if<core::NamespaceView>(&view);
  if (found == nullptr || found->result != core::NamespaceResult::kOk) {
    return NamespaceNotFound(request_.scope.name_space);
  }
  return NamespaceResponse(request_.scope.name_space);
}

Operation::Step Operation::OnError(const Error& error) {
  if (error.code == ErrorCode::kNotFound) {
    return deletion() != nullptr ? LeaseNotFound(request_.scope.name)
                                 : NamespaceNotFound(request_.scope.name_space);
  }
  if (error.code == ErrorCode::kInvalidArgument && error.field.starts_with("spec.")) {
    return InvalidLease(request_.scope.name, {{error.field, error.message}});
  }
  return ErrorResponse(error);
}

Operation::Step Operation::OnOutcome(const core::Outcome& outcome, WallTime now) {
  const std::string& name = request_.scope.name;
  if (const auto* refused = std::get_if<core::Refused>(&outcome)) {
    return RefusalResponse(name, *refused);
  }
  const auto* changed = std::get_if<core::LeaseChanged>(&outcome);
  if (changed == nullptr) {
    return NamespaceNotFound(request_.scope.name_space);
  }
  if (!changed->Succeeded() || !changed->object.has_value()) {
    return OnRefusal(*changed, now);
  }
  return deletion() != nullptr
             ? LeaseDeleted(name, UidText(changed->object->uid))
             : LeaseResponse(request_, *changed->object, now, changed->created ? 201 : 200);
}

Operation::Step Operation::OnRefusal(const core::LeaseChanged& refusal, WallTime now) {
  using core::LeaseResult;
  // Deleting another identity's lease is like breaking its lock, which only administrators may do.
  if (core::DeleteLease* again = deletion();
      again != nullptr && !again->as_admin && refusal.result == LeaseResult::kOtherPrincipal) {
    again->as_admin = true;
    return Begin();
  }
  // The Lease was changed or created after it had been read for the patch.
  if (request_.patch.has_value() && !patch_names_version_ &&
      (refusal.result == LeaseResult::kOutdated ||
       refusal.result == LeaseResult::kVersionMissing)) {
    return patch_attempts_ < kPatchAttemptsMax
               ? Patch(refusal.object, now)
               : Conflict(request_.scope.name, "the object has been modified too often; try again");
  }
  // The official C# elector sends a create for a Lease without a holderIdentity, and never an
  // update.
  if (auto* write = std::get_if<core::WriteLease>(&request_.command.value());
      write != nullptr && refusal.result == LeaseResult::kExists &&
      !write->content.holder.empty() && refusal.object.has_value() && HasRunOut(*refusal.object)) {
    write->create = false;
    write->expected = {refusal.object->version, refusal.object->uid};
    return Begin();
  }
  return RefusalResponse(request_.scope.name, refusal);
}

Operation::Step Operation::Patch(const std::optional<core::LeaseObject>& current, WallTime now) {
  auto patched = ApplyPatch(request_, current, now);
  if (auto* response = std::get_if<http::HttpResponse>(&patched)) {
    return std::move(*response);
  }
  auto& write = std::get<core::WriteLease>(patched);
  ++patch_attempts_;
  patch_names_version_ = write.expected.version != (current ? current->version : 0) ||
                         write.expected.uid != (current ? current->uid : Id128{});
  request_.command = core::CommandBody(std::move(write));
  return Begin();
}

Operation::Step Operation::OnObject(const core::LeasesView& view, WallTime now) {
  if (request_.patch.has_value()) {
    return Patch(view.objects.empty() ? std::nullopt : std::optional(view.objects.front()), now);
  }
  if (view.objects.empty()) {
    return LeaseNotFound(request_.scope.name);
  }
  return request_.command.has_value()
             ? RefusalResponse(request_.scope.name,
                               core::LeaseChanged{core::LeaseResult::kOtherHolder})
             : LeaseResponse(request_, view.objects.front(), now);
}

// Later pages are read from later states. The list has the version of its first page, so that a
// watch from that version misses no change.
Operation::Step Operation::OnPage(const core::LeasesView& view, WallTime now) {
  ListCursor& cursor = request_.cursor;
  cursor.version = cursor.version == 0 ? view.version : cursor.version;
  const auto is_full = [this] {
    return items_.size() >= kListBytesMax || (request_.limit != 0 && item_count_ == request_.limit);
  };
  bool more = view.more;
  for (const core::LeaseObject& object : view.objects) {
    if (is_full()) {
      more = true;
      break;
    }
    cursor.name_space = object.name_space;
    cursor.name = object.name;
    if (request_.Selects(object, object.content.labels)) {
      AppendListItem(request_, object, now, items_);
      ++item_count_;
    }
  }
  if (more && !is_full()) {
    return Begin();
  }
  if (more && request_.limit == 0) {
    return Failure(400,
                   "the list is larger than 16 MiB: read it in pages, with limit and continue");
  }
  return ListResponse(request_, items_, cursor.version, more ? cursor.Encode() : "");
}

}  // namespace holdfast::kubernetes
