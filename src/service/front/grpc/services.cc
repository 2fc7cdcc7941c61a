#include "service/front/grpc/services.h"

#include <utility>

#include "service/api/table.h"
#include "service/front/grpc/health_call.h"
#include "service/front/grpc/reflection_call.h"
#include "service/front/grpc/relay_call.h"
#include "service/front/grpc/stream_call.h"
#include "service/front/grpc/unary_call.h"
#include "service/front/grpc/watch_call.h"

namespace holdfast::grpc_front {

Services::Services(front::Loop& loop, http::HttpServer& server, RawMethods others)
    : loop_(loop),
      names_(ServicesOf(others)),
      others_(server, std::move(others), kRequestBytesMax, RpcStatusOf) {
  for (const api::Row& row : api::Table()) {
    Add(row.rpc, std::bind_front(StartUnaryCall, std::cref(row.verb)));
  }
  Add("holdfast.v1.Operations.Stream", StartStreamCall);
  Add("holdfast.v1.Locks.Watch", StartWatchCall);
  Add("holdfast.v1.Elections.Observe", StartObserveCall);
  Add("holdfast.v1.Quota.Listen", StartOffersCall);
  Add("holdfast.v1.Admin.Backup", StartBackupCall);
  if (loop.agent_hooks() == nullptr) {
    Add("holdfast.internal.v1.Relay.Link", StartRelayCall);
  }
  Add("grpc.health.v1.Health.Check", std::bind_front(StartHealthCheck, std::cref(names_)));
  Add("grpc.health.v1.Health.Watch", std::bind_front(StartHealthWatch, std::cref(names_)));
  const Starter reflect = std::bind_front(StartReflectionCall, std::cref(names_));
  Add("grpc.reflection.v1alpha.ServerReflection.ServerReflectionInfo", reflect);
  // This version has the same messages. It is not listed, because it has no descriptor here.
  starters_.emplace("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", reflect);
}

void Services::Add(std::string method, Starter start) {
  const std::size_t last_dot = method.rfind('.');
  names_.insert(method.substr(0, last_dot));
  method[last_dot] = '/';
  starters_.emplace("/" + method, std::move(start));
}

void Services::Start(const StreamPtr& stream) {
  const auto found = starters_.find(stream->request().target);
  found != starters_.end() ? found->second(loop_, stream) : others_.Start(stream);
}

}  // namespace holdfast::grpc_front
