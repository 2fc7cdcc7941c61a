// A helper that only the tables of RESP commands include.
#pragma once

#include <string>
#include <utility>

#include "service/api/resp_call.h"

namespace holdfast::api {

// Describes a command that has no request id and never waits.
template <Result<engine::Request> (*kRead)(ArgumentReader&, const std::string&)>
Result<RespRequest> Plain(ArgumentReader& reader, const std::string& principal) {
  auto request = kRead(reader, principal);
  if (!request.ok()) {
    return request.error();
  }
  return RespRequest{std::move(*request), {}};
}

}  // namespace holdfast::api
