// One watch of the Kubernetes API. It asks the engine for the changes after its version at short
// intervals. Unlike a subscription to this node's events, that also works for a domain that another
// region owns. This is a state machine without I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "holdfast/result.h"
#include "service/engine/front.h"
#include "service/kubernetes/api_request.h"

namespace holdfast::kubernetes {

class LeaseWatch {
 public:
  // The caller must call OnTick at this interval.
  static constexpr Duration kPollInterval = Millis(200);

  LeaseWatch(ApiRequest request, BootTime now);

  // Returns the query to send, if one is due. There is one at the start, and none while a reply or
  // the caller's TakeEvents is outstanding. All queries need the same rights.
  std::optional<engine::Request> NextQuery();
  // An error ends the watch.
  Status OnReply(const engine::Reply& reply, WallTime now);
  void OnTick(BootTime now);

  // Moves out the lines for the client.
  std::string TakeEvents() { return std::exchange(events_, {}); }
  // Whether the first reply has arrived, after which errors are reported as events.
  bool has_begun() const { return has_begun_; }
  // Whether the stream ends after the events that are left.
  bool has_ended() const { return has_ended_; }

 private:
  void OnPage(const core::LeasesView& view, WallTime now);
  void OnChanges(const core::LeaseChangesView& view, WallTime now);
  void AddChange(const core::LeaseChange& change, WallTime now);

  ApiRequest request_;
  std::optional<BootTime> deadline_;
  // The version up to which the client has all changes. It is 0 until the first page is read.
  std::uint64_t version_ = 0;
  bool is_listing_ = false;
  bool is_due_ = true;
  bool is_waiting_ = false;
  bool has_begun_ = false;
  bool has_ended_ = false;
  // The lock that the client was told about although it has no object. It causes no changes.
  // If the client was told in an earlier request, only the name is known.
  std::optional<core::LeaseObject> lock_without_object_;
  // The objects that a later page has shown with a version above the first page's, by namespace and
  // name. Their changes up to that version are not sent again.
  std::map<std::pair<std::string, std::string>, std::uint64_t> listed_late_;
  std::string events_;
};

}  // namespace holdfast::kubernetes
