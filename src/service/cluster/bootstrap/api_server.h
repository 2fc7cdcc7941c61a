// Sends requests to the API server of Kubernetes. It does without common/fetch, because loading
// libcurl would make every start of `holdfast` about a third slower.
#pragma once

#include <string>

#include "holdfast/result.h"

namespace holdfast::cluster {

struct ApiServer {
  struct Response {
    int status = 0;
    std::string body;
  };

  // Uses the pod's service account. Without one, it uses the current context of the file in
  // KUBECONFIG, which must have a token and the path of a CA. A token expires, so do not keep the
  // result for long.
  static Result<ApiServer> Find();

  // Blocks for a limited time. After a failure, the request may or may not have had its effect.
  Result<Response> Send(const std::string& method, const std::string& target,
                        const std::string& content_type = {}, const std::string& body = {}) const;

  std::string address;  // HOST:PORT
  std::string ca_file;
  std::string token;
};

}  // namespace holdfast::cluster
