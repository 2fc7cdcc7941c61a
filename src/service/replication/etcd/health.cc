#include "service/replication/etcd/health.h"

#include <algorithm>

#include <grpcpp/support/status.h>

#include "etcdserverpb/rpc.pb.h"
#include "service/replication/etcd/convert.h"
#include "service/replication/etcd/versions.h"

namespace holdfast::etcd {

wire::EndpointHealth HealthOf(const ClientOptions& options, std::size_t endpoint,
                              const grpc::Status& status,
                              const etcdserverpb::StatusResponse& response) {
  const Usage usage{!options.user.empty(), options.endpoints.size() == 1};
  wire::EndpointHealth health;
  health.endpoint = options.endpoints[endpoint];
  health.may_not_ask = status.error_code() == grpc::StatusCode::PERMISSION_DENIED;
  if (health.may_not_ask) {
    health.answers = true;
    health.advice =
        "this etcd user may not read the status of etcd, so its version and free space are not "
        "monitored";
    return health;
  }
  if (!status.ok()) {
    health.problem = InWords(status, options.tls, !options.files.certificate.empty());
    return health;
  }
  health.answers = true;
  health.problem = WhyRefused(response.version(), usage);
  health.version = response.version();
  health.advice = AdviceOn(response.version(), usage);
  health.db_bytes = static_cast<std::uint64_t>(response.dbsize());
  health.db_bytes_in_use = static_cast<std::uint64_t>(response.dbsizeinuse());
  health.quota_bytes =
      static_cast<std::uint64_t>(std::max<std::int64_t>(response.dbsizequota(), 0));
  const auto applied = static_cast<std::int64_t>(response.raftappliedindex());
  const auto known = std::max(applied, static_cast<std::int64_t>(response.raftindex()));
  health.revision = response.header().revision();
  health.spare_entries = applied - health.revision;
  health.spare_entries_known = known - health.revision;
  health.has_position = true;
  health.cluster_id = response.header().cluster_id();
  health.member_id = response.header().member_id();
  health.raft_term = response.header().raft_term();
  health.leads = response.leader() == response.header().member_id();
  health.reports.assign(response.errors().begin(), response.errors().end());
  health.no_space = std::any_of(
      health.reports.begin(), health.reports.end(),
      [](const std::string& report) { return report.find("NOSPACE") != std::string::npos; });
  return health;
}

}  // namespace holdfast::etcd
