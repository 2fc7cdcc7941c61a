#include "service/kubernetes/lease_watch.h"

#include <utility>

#include "common/base/check.h"
#include "service/engine/watch_hub.h"
#include "service/kubernetes/lease_json.h"
#include "service/kubernetes/status.h"

namespace holdfast::kubernetes {
namespace {

using ChangeKind = core::LeaseChange::Kind;

static_assert(core::kLeaseEpochShift == engine::WatchHub::kEpochShift);

std::uint64_t EpochOf(std::uint64_t version) {
  return version >> core::kLeaseEpochShift;
}

std::uint64_t PositionOf(std::uint64_t version) {
  return version & ((std::uint64_t{1} << core::kLeaseEpochShift) - 1);
}

}  // namespace

LeaseWatch::LeaseWatch(ApiRequest request, BootTime now) : request_(std::move(request)) {
  HF_CHECK(request_.verb == ApiRequest::Verb::kWatch, "the request is a watch");
  const WatchOptions& options = request_.watch;
  is_listing_ = options.sends_objects_first || options.after_version == 0;
  version_ = is_listing_ ? 0 : options.after_version;
  if (options.timeout.has_value()) {
    deadline_ = now + *options.timeout;
  }
}

std::optional<engine::Request> LeaseWatch::NextQuery() {
  if (!is_due_ || is_waiting_ || has_ended_ || !events_.empty()) {
    return std::nullopt;
  }
  is_due_ = false;
  is_waiting_ = true;
  if (is_listing_) {
    return core::Query(
        core::ReadLeases{request_.scope, request_.cursor.name_space, request_.cursor.name,
                         request_.watch.sends_objects_first ? kObjectsPerQuery : 1U});
  }
  return core::Query(core::ReadLeaseChanges{request_.scope, PositionOf(version_)});
}

void LeaseWatch::OnTick(BootTime now) {
  is_due_ = true;
  has_ended_ = has_ended_ || (has_begun_ && deadline_.has_value() && now >= *deadline_);
}

Status LeaseWatch::OnReply(const engine::Reply& reply, WallTime now) {
  HF_CHECK(is_waiting_, "a reply answers a query");
  is_waiting_ = false;
  if (const auto* error = std::get_if<Error>(&reply.answer)) {
    return *error;
  }
  has_begun_ = true;
  const auto& view = std::get<core::View>(reply.answer);
  if (is_listing_) {
    OnPage(std::get<core::LeasesView>(view), reply.index, now);
  } else {
    OnChanges(std::get<core::LeaseChangesView>(view), reply.index, now);
  }
  return {};
}

void LeaseWatch::OnPage(const core::LeasesView& view, std::uint64_t version, WallTime now) {
  version_ = version_ == 0 ? version : version_;
  is_listing_ = view.more && request_.watch.sends_objects_first;
  is_due_ = is_listing_;
  for (const core::LeaseObject& object : view.objects) {
    request_.cursor = {version_, object.name_space, object.name};
    if (object.content.document.empty()) {
      lock_without_object_ = object;
    }
    if (request_.watch.sends_objects_first) {
      AddChange({ChangeKind::kAdded, object}, now);
    }
  }
  if (!is_listing_ && request_.watch.marks_end_of_objects) {
    events_ += EndOfObjectsEvent(version_);
  }
}

void LeaseWatch::OnChanges(const core::LeaseChangesView& view, std::uint64_t version,
                           WallTime now) {
  // A watch of all namespaces reads this region's log, whatever domain its last event was about.
  const bool has_moved =
      !request_.scope.name_space.empty() && EpochOf(version) != EpochOf(version_);
  if (view.expired || has_moved || PositionOf(version) < PositionOf(version_)) {
    events_ += ErrorEvent(Failure(410, "too old resource version: list the leases again"));
    has_ended_ = true;
    return;
  }
  is_due_ = view.cut_at != 0;
  const std::uint64_t before = version_;
  version_ = is_due_ ? version - PositionOf(version) + view.cut_at : version;
  // The events about a lock without an object get versions from which a client can resume.
  const std::optional<core::LeaseObject>& lock = view.lock_without_object;
  if (lock_without_object_ && (!lock || lock->uid != lock_without_object_->uid)) {
    lock_without_object_->version = before;
    AddChange({ChangeKind::kDeleted, *std::exchange(lock_without_object_, std::nullopt)}, now);
  }
  for (const core::LeaseChange& change : view.changes) {
    AddChange(change, now);
  }
  if (lock && !lock_without_object_ && !is_due_) {
    lock_without_object_ = lock;
    lock_without_object_->version = version_;
    AddChange({ChangeKind::kAdded, *lock_without_object_}, now);
  }
}

// An object whose labels begin or cease to match is added or deleted, as far as the client knows.
void LeaseWatch::AddChange(const core::LeaseChange& change, WallTime now) {
  const bool matches = request_.Selects(change.object, change.object.content.labels);
  const bool matched =
      change.labels_before ? request_.Selects(change.object, *change.labels_before) : matches;
  if (matches || matched) {
    const ChangeKind kind = matches == matched ? change.kind
                            : matches          ? ChangeKind::kAdded
                                               : ChangeKind::kDeleted;
    events_ += ChangeEvent(request_, kind, change.object, now);
  }
}

}  // namespace holdfast::kubernetes
