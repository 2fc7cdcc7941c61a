// The Status objects with which the Kubernetes API reports errors. Clients decide by the code and
// the reason, so those are what an API server sends in the same situation.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/http/http_response.h"
#include "holdfast/result.h"
#include "service/core/outcome.h"

namespace holdfast::kubernetes {

inline constexpr const char* kApiGroup = "coordination.k8s.io";
inline constexpr const char* kApiVersion = "coordination.k8s.io/v1";

// A field of a Lease that cannot be accepted.
struct FieldError {
  std::string field;
  std::string message;
  const char* reason = "FieldValueInvalid";
};

// Returns a failure that is not about one object. Its reason follows from the code.
http::HttpResponse Failure(int code, std::string_view message);
http::HttpResponse Conflict(std::string_view name, std::string_view why);
http::HttpResponse LeaseNotFound(std::string_view name);
http::HttpResponse NamespaceNotFound(std::string_view name);
http::HttpResponse InvalidLease(std::string_view name, const std::vector<FieldError>& errors);
http::HttpResponse LeaseDeleted(std::string_view name, std::string_view uid);

// Translates an error of the server or its engine. `status` replaces the code unless it is 0.
http::HttpResponse ErrorResponse(const Error& error, int status = 0);
// These translate the outcomes of a write or a deletion that was not done.
http::HttpResponse RefusalResponse(std::string_view name, const core::LeaseChanged& changed);
http::HttpResponse RefusalResponse(std::string_view name, const core::Refused& refused);

}  // namespace holdfast::kubernetes
