// One call of a unary method from the tables of the API.
#pragma once

#include "service/api/table.h"
#include "service/front/grpc/grpc_call.h"

namespace holdfast::grpc_front {

void StartUnaryCall(const api::AnyVerb& verb, front::Loop& loop, StreamPtr stream);

}  // namespace holdfast::grpc_front
