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

  // `standalone` means that the server is not a node of a cluster. Such a server raises its feature
  // level when the first lease is written.
  Operation(ApiRequest request, std::string principal, bool standalone);

  engine::Request Begin() const;
  Step OnReply(const engine::Reply& reply, WallTime now);
  // Whether the last step only raises the feature level for a write that the client was allowed to
  // propose. Every other step must be checked against the client's rights.
  bool is_raising_level() const { return is_raising_level_; }

 private:
  Step OnError(const Error& error, const engine::Home* home);
  Step OnNamespace(const core::View& view);
  Step OnOutcome(const core::Outcome& outcome, WallTime now);
  Step OnObject(const core::LeasesView& view, WallTime now) const;
  Step OnPage(const core::LeasesView& view, WallTime now);
  core::DeleteLease* deletion();

  ApiRequest request_;
  const std::string principal_;
  const bool standalone_;
  bool is_raising_level_ = false;
  bool level_was_too_low_ = false;  // The operation reacts to that error only once.
  std::string items_;               // The JSON of the objects that a list has found so far.
  std::uint64_t item_count_ = 0;
};

}  // namespace holdfast::kubernetes
