// Reads the body of a PATCH, and turns it into the update of a Lease that has been read.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "common/http/http_request.h"
#include "common/http/http_response.h"
#include "service/core/kubernetes/messages.h"

namespace holdfast::kubernetes {

struct ApiRequest;

struct LeasePatch {
  enum class Kind : std::uint8_t {
    kJson,       // A list of operations (RFC 6902).
    kMerge,      // An object whose members replace or remove those of the Lease (RFC 7386).
    kStrategic,  // The same, but it has directives, and merges owner references by their uid.
    kApply,      // The same as kStrategic, but it creates a Lease that is missing.
  };
  Kind kind = Kind::kMerge;
  std::string body = {};  // This is JSON of the form that the kind needs.
};

// Returns a Status if the content type or the form of the body is wrong.
std::variant<LeasePatch, http::HttpResponse> ReadPatch(const http::HttpRequest& request);

// Applies the request's patch to `current`, which is empty if there is no such Lease. Unless the
// patch names a version, the write expects that of `current`. The result is the response instead if
// the patch fails, or if there is nothing to write.
std::variant<core::WriteLease, http::HttpResponse> ApplyPatch(
    const ApiRequest& request, const std::optional<core::LeaseObject>& current, WallTime now);

}  // namespace holdfast::kubernetes
