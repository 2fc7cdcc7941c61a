#include "service/kubernetes/lease_watch.h"

#include <utility>

#include "common/base/check.h"
#include "service/kubernetes/lease_json.h"
#include "service/kubernetes/status.h"

namespace holdfast::kubernetes {
namespace {

using ChangeKind = core::LeaseChange::Kind;

}  // namespace

LeaseWatch::LeaseWatch(ApiRequest request, BootTime now) : request_(std::move(request)) {
  HF_CHECK(request_.verb == ApiRequest::Verb::kWatch, "the request is a watch");
  const WatchOptions& options = request_.watch;
  is_listing_ = options.sends_objects_first || options.after_version == 0;
  version_ = is_listing_ ? 0 : options.after_version;
  if (core::IsVersionOfLock(version_) && !request_.scope.name.empty()) {
    lock_without_object_ = core::LeaseObject{request_.scope.name_space, request_.scope.name};
  }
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
  return core::Query(core::ReadLeaseChanges{request_.scope, version_});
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
    OnPage(std::get<core::LeasesView>(view), now);
  } else {
    OnChanges(std::get<core::LeaseChangesView>(view), now);
  }
  return {};
}

void LeaseWatch::OnPage(const core::LeasesView& view, WallTime now) {
  const bool is_first = version_ == 0;
  version_ = is_first ? view.version : version_;
  is_listing_ = view.more && request_.watch.sends_objects_first;
  is_due_ = is_listing_;
  for (const core::LeaseObject& object : view.objects) {
    request_.cursor = {version_, object.name_space, object.name};
    if (core::IsVersionOfLock(object.version)) {
      lock_without_object_ = object;
    } else if (!is_first && object.version > version_) {
      listed_late_[{object.name_space, object.name}] = object.version;
    }
    if (request_.watch.sends_objects_first) {
      AddChange({ChangeKind::kAdded, object}, now);
    }
  }
  if (!is_listing_ && request_.watch.marks_end_of_objects) {
    events_ += EndOfObjectsEvent(version_);
  }
}

void LeaseWatch::OnChanges(const core::LeaseChangesView& view, WallTime now) {
  if (view.expired) {
    events_ += ErrorEvent(Failure(410, "too old resource version: list the leases again"));
    has_ended_ = true;
    return;
  }
  const std::optional<core::LeaseObject>& lock = view.lock_without_object;
  std::optional<core::LeaseObject>& shown = lock_without_object_;
  if (shown && (!view.changes.empty() || (!lock && !view.more))) {
    // A client that resumes from this event gets the changes that follow it.
    shown->version = version_ - (core::IsVersionOfLock(version_) ? 1 : 0);
    AddChange({ChangeKind::kDeleted, *std::exchange(shown, std::nullopt)}, now);
  }
  for (const core::LeaseChange& change : view.changes) {
    const auto listed = listed_late_.find({change.object.name_space, change.object.name});
    if (listed == listed_late_.end() || change.object.version > listed->second) {
      AddChange(change, now);
    }
  }
  if (lock && (!shown || shown->token != lock->token)) {
    AddChange({shown ? ChangeKind::kModified : ChangeKind::kAdded, *lock}, now);
    shown = lock;
  }
  version_ = view.version;
  is_due_ = view.more;
  if (!view.more) {
    listed_late_.clear();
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
