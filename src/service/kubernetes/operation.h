// One request of the Kubernetes API other than a watch. This is a state machine without I/O: the
// caller sends its requests to the engine, one at a time, until it returns the response.
#pragma once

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
  Step OnError(const Error& error, const engine::Home* home);
  Step OnNamespace(const core::View& view);
  Step OnOutcome(const core::Outcome& outcome, WallTime now);
  Step OnObject(const core::LeasesView& view, WallTime now) const;
  Step OnPage(const core::LeasesView& view, WallTime now);
  core::DeleteLease* deletion();

  ApiRequest request_;
  const std::string principal_;
  bool level_was_too_low_ = false;  // The operation reacts to that error only once.
  std::string items_;               // The JSON of the objects that a list has found so far.
  std::uint64_t item_count_ = 0;
};

}  // namespace holdfast::kubernetes
