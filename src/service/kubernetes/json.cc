#include "service/kubernetes/json.h"

#include <nlohmann/json.hpp>

namespace holdfast::kubernetes {

std::string LineOf(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + '\n';
}

http::HttpResponse ResponseOf(const Json& json, int status) {
  http::HttpResponse response = http::JsonResponse(LineOf(json));
  response.status = status;
  return response;
}

}  // namespace holdfast::kubernetes
