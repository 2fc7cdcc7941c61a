// A watch of the Kubernetes API as a stream of the HTTP front.
#pragma once

#include <functional>
#include <memory>

#include "common/base/clock.h"
#include "service/front/http/http_routes.h"
#include "service/kubernetes/api_request.h"

namespace holdfast::http {

// `wake_after` must lead to OnWake of the feed once the delay has passed, if the feed still exists.
std::unique_ptr<HttpFeed> MakeKubernetesFeed(kubernetes::ApiRequest request, Clock& clock,
                                             std::function<void(Duration delay)> wake_after);

}  // namespace holdfast::http
