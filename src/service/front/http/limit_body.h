// Parses the JSON body of /v1/allow.
#pragma once

#include <string_view>

#include "holdfast/result.h"
#include "service/front/http/limit_request.h"

namespace holdfast::http {

// Adds the body's prices and namespace to `request`. The error names the field.
Status ReadAllowBody(std::string_view body, LimitRequest& request);

}  // namespace holdfast::http
