set(services holdfast/v1/admin.proto holdfast/v1/elections.proto holdfast/v1/gossip.proto holdfast/v1/locks.proto
             holdfast/v1/quota.proto holdfast/v1/regions.proto holdfast/v1/sessions.proto)
if(HOLDFAST_CLIENT_ONLY)
  set(others ${services})  # it calls methods by their names and needs no stubs
else()
  set(others SERVICES ${services} grpc/health/v1/health.proto holdfast/v1/agent.proto
             holdfast/v1/stream.proto holdfast/internal/v1/peer.proto holdfast/internal/v1/relay.proto)
endif()
holdfast_proto_module(proto ROOT "${PROJECT_SOURCE_DIR}/proto" PROTOS holdfast/v1/types.proto ${others})
