// The JSON type of the Kubernetes front's responses, and its serialization.
#pragma once

#include <string>

#include <nlohmann/json_fwd.hpp>

#include "common/http/http_response.h"

namespace holdfast::kubernetes {

using Json = nlohmann::ordered_json;

// Returns one line. A message may repeat a client's input, so invalid UTF-8 is replaced.
std::string LineOf(const Json& json);
http::HttpResponse ResponseOf(const Json& json, int status = 200);

}  // namespace holdfast::kubernetes
