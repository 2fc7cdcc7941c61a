// One request of the Kubernetes API other than a watch. This is a state machine without I/O: the
// caller sends its requests to the engine, one at a time, until it returns the response.
#pragma once

#include <optional>
#include <string>
#include <variant>

#include "common/http/http_response.h"
#include "service/engine/front.h"
#include "service/kubernetes/api_request.h"

namespace holdfast::kubernetes {

class Operation {
 public:
  using Step = std::variant<engine::Request, http::HttpResponse>;

  Operation(ApiRequest request, std::string principal);

  engine::Request Begin() const;
  Step OnReply(const engine::Reply& reply, WallTime now);

 private:
  Step OnError(const Error& error);
  Step OnNamespace(const core::View& view);
  Step OnOutcome(const core::Outcome& outcome, WallTime now);
  Step OnRefusal(const core::LeaseChanged& refusal, WallTime now);
  Step OnObject(const core::LeasesView& view, WallTime now);
  // Makes the write for a patch, given the Lease as it is now.
  Step Patch(const std::optional<core::LeaseObject>& current, WallTime now);
  Step OnPage(const core::LeasesView& view, WallTime now);
  core::DeleteLease* deletion();

  ApiRequest request_;
  const std::string principal_;
  int patch_attempts_ = 0;
  bool patch_names_version_ = false;  // Its write expects something other than what was read.
  std::string items_;                 // The JSON of the objects that a list has found so far.
  std::uint64_t item_count_ = 0;
};

}  // namespace holdfast::kubernetes
