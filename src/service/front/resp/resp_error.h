// How an error of ours looks to a Redis client; docs/RESP.md has the codes.
#pragma once

#include "holdfast/result.h"
#include "service/front/resp/resp_writer.h"

namespace holdfast::resp {

void WriteError(const Error& error, RespWriter& writer);

}  // namespace holdfast::resp
