// Encodes a Holdfast error as a RESP error reply. docs/reference/resp.md lists the error codes.
#pragma once

#include "holdfast/result.h"
#include "service/front/resp/resp_writer.h"

namespace holdfast::resp {

void WriteError(const Error& error, RespWriter& writer);

}  // namespace holdfast::resp
