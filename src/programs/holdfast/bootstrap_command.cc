// `holdfast cluster bootstrap`, which the Jobs of the Helm chart run. Each round starts from what
// the API server has, so runs may fail, repeat and overlap.
#include <csignal>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include <fmt/core.h>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/process/local_server.h"
#include "programs/holdfast/admin_command.h"
#include "programs/holdfast/verbs.h"
#include "service/cluster/bootstrap/secrets.h"
#include "service/cluster/health.h"
#include "service/cluster/marker.h"

namespace holdfast::cli {
namespace {

using cluster::KubernetesObject;
using cluster::KubernetesObjects;
using Kind = KubernetesObjects::Kind;

constexpr Duration kDefaultTimeout = std::chrono::minutes(10);
// The Job of 0.3.0, which a rollback creates again, founds nothing if the marker has a note.
constexpr const char* kNote = "This release has had a cluster, so the chart founds no other one.";

struct BootstrapOptions {
  std::string name_space;
  cluster::WantedCertificate node{.secret = {}, .names = {}, .is_for_nodes = true};
  cluster::WantedCertificate api;
  std::string token_secret;
  std::vector<std::string> identities;
  std::string marker;
  std::string nodes;
  bool is_founded = false;
  bool renews = false;
  std::optional<Duration> timeout;
};

class Bootstrap {
 public:
  // `scratch` is a private folder for the nodes' credentials.
  Bootstrap(const BootstrapOptions& options, cluster::Machines machines, cluster::Path scratch)
      : options_(options), machines_(std::move(machines)), scratch_(std::move(scratch)) {}

  // The error says what the next round waits for.
  Status RunRound() {
    HF_ASSIGN_OR_RETURN(const cluster::ApiServer server, cluster::ApiServer::Find());
    const KubernetesObjects objects(server, options_.name_space);
    HF_RETURN_IF_ERROR(KeepSecrets(objects));
    if (machines_.empty()) {
      return {};
    }
    HF_RETURN_IF_ERROR(Found(objects));
    is_recorded_ = true;
    return KeepSecrets(objects);
  }

  // No further round would repair it, and it does not keep the rest from being done.
  const Status& failure() const { return failure_; }

 private:
  Status KeepSecrets(const KubernetesObjects& objects) {
    for (const cluster::WantedCertificate* wanted : {&options_.node, &options_.api}) {
      const auto plan = [&](const KubernetesObject& secret) {
        return PlanCertificate(secret, *wanted, WallNow());
      };
      HF_RETURN_IF_ERROR(wanted->names.empty() ? Status() : Keep(objects, wanted->secret, plan));
    }
    const auto plan_tokens = [&](const KubernetesObject& secret) {
      return Result<KubernetesObject>(PlanTokens(secret, options_.identities));
    };
    return options_.identities.empty() ? Status()
                                       : Keep(objects, options_.token_secret, plan_tokens);
  }

  template <typename Planner>
  Status Keep(const KubernetesObjects& objects, const std::string& name, Planner plan) {
    HF_ASSIGN_OR_RETURN(const auto current, objects.Read(Kind::kSecret, name));
    may_have_run_ = may_have_run_ || (current.has_value() && MayHaveServed(*current));
    Result<KubernetesObject> wanted = plan(current.value_or(KubernetesObject()));
    if (wanted.ok() && is_recorded_) {
      MarkAsServed(*wanted);
    }
    if (!wanted.ok()) {
      failure_ = wanted.error().WithContext("the secret " + name);
    } else if (current == *wanted) {
      return {};
    } else if (current.has_value() && current->is_immutable && current->data != wanted->data) {
      failure_ = AlreadyExistsError(fmt::format(
          "the secret {0} needs a change, but is immutable; save it with `kubectl get secret {0} "
          "-o yaml`, delete the line `immutable`, and run `kubectl replace --force -f FILE`",
          name));
    } else if (!current.has_value() && options_.renews) {
      // New credentials would lock out the pods and clients that still have the old ones.
      failure_ = NotFoundError(fmt::format("the secret {} is missing; restore it", name));
    } else {
      HF_RETURN_IF_ERROR(objects.Write(Kind::kSecret, name, current, *wanted));
      log::Info("{} a secret name={}", current.has_value() ? "updated" : "created", name);
    }
    return {};
  }

  // The secret is not mounted, because a kubelet may take minutes to notice that it exists.
  Status StoreCredentials(const KubernetesObjects& objects) {
    HF_ASSIGN_OR_RETURN(const auto secret, objects.Read(Kind::kSecret, options_.node.secret));
    for (const char* key : {"tls.crt", "tls.key", "ca.crt"}) {
      if (!secret.has_value() || !secret->data.contains(key)) {
        return NotFoundError(fmt::format("the secret {} has no {}", options_.node.secret, key));
      }
      HF_RETURN_IF_ERROR(cluster::StoreFile(scratch_ / key, secret->data.at(key)));
    }
    return {};
  }

  Status Found(const KubernetesObjects& objects) {
    using Step = cluster::MarkerStep::Kind;
    HF_RETURN_IF_ERROR(StoreCredentials(objects));
    HF_ASSIGN_OR_RETURN(const auto marker, objects.Read(Kind::kConfigMap, options_.marker));
    std::optional<std::string> volumes;
    if (marker.has_value()) {
      volumes = marker->data.contains("volumes") ? marker->data.at("volumes") : "";
    }
    cluster::Channels channels({scratch_ / "tls.crt", scratch_ / "tls.key", scratch_ / "ca.crt"});
    cluster::ControlClient client(channels);
    const cluster::Observation seen = client.Survey(machines_, Seconds(2));
    const cluster::MarkerStep step = PlanMarker(volumes, may_have_run_, machines_, seen);
    switch (step.kind) {
      case Step::kWait:
        return UnavailableError(DescribeBlocker(seen));
      case Step::kStore:
        HF_RETURN_IF_ERROR(objects.Write(Kind::kConfigMap, options_.marker, marker,
                                         {{{"note", kNote}, {"volumes", step.volumes}}}));
        return UnavailableError("the marker has just changed");
      case Step::kGrantPermit:
        HF_RETURN_IF_ERROR(client.GrantPermit(machines_.front(), step.volumes));
        return UnavailableError(WhyNotHealthy(seen, machines_.front()));
      case Step::kDone:
        break;
    }
    if (!seen.DescribeEmptyVolumes(machines_).empty()) {
      log::Warning("the ConfigMap {} records a cluster, so the empty pods wait for a restore",
                   options_.marker);
    }
    return {};
  }

  static std::string DescribeBlocker(const cluster::Observation& seen) {
    for (const cluster::Contact& contact : seen.contacts) {
      if (!contact.report.has_value() || !contact.report->is_empty) {
        return WhyNotHealthy(seen, contact.machine);
      }
    }
    return "not all pods are empty";
  }

  const BootstrapOptions& options_;
  const cluster::Machines machines_;
  const cluster::Path scratch_;
  bool may_have_run_ = options_.is_founded;
  bool is_recorded_ = false;  // The marker lets no cluster be founded any more.
  Status failure_;
};

Status RunBootstrap(const Invocation& invocation, const BootstrapOptions& options) {
  cluster::Machines machines;
  if (!options.nodes.empty()) {
    HF_ASSIGN_OR_RETURN(machines, cluster::ParseMachines(options.nodes, "--nodes"));
  }
  if ((options.node.secret.empty() && !(options.node.names.empty() && machines.empty())) ||
      options.api.secret.empty() != options.api.names.empty() ||
      options.token_secret.empty() != options.identities.empty() ||
      options.marker.empty() != machines.empty()) {
    return InvalidArgument("", "", "each secret needs its contents, and --nodes needs --marker");
  }
  HF_RETURN_IF_ERROR(cluster::ApiServer::Find());
  static_cast<void>(std::signal(SIGPIPE, SIG_IGN));
  std::error_code ignored;
  HF_ASSIGN_OR_RETURN(const auto scratch,
                      bench::ScratchDirectory::Create(std::filesystem::temp_directory_path(ignored),
                                                      "holdfast-bootstrap"));
  const Duration timeout = options.timeout.value_or(kDefaultTimeout);
  Bootstrap bootstrap(options, std::move(machines), scratch.path());
  HF_RETURN_IF_ERROR(admin::WaitUntil(NotifierOf(invocation), timeout, [&] {
    const Status done = bootstrap.RunRound();
    return done.ok() ? "" : done.error().message;
  }));
  return bootstrap.failure();
}

}  // namespace

void AddBootstrapCommand(CommandLine& line) {
  auto options = std::make_shared<BootstrapOptions>();
  line.Local("cluster bootstrap", "",
             "Create and renew the secrets of the Helm chart, and found its cluster once. The "
             "chart runs it.")
      .Text("--namespace", options->name_space, "The namespace in Kubernetes")
      .Required()
      .Text("--node-secret", options->node.secret, "The secret with the nodes' certificate")
      .Names("--node-names", options->node.names, "Generate that certificate for these names")
      .Text("--api-secret", options->api.secret, "The secret with the API's certificate")
      .Names("--api-names", options->api.names, "Generate that certificate for these names")
      .Text("--token-secret", options->token_secret, "The secret with the tokens")
      .Names("--identities", options->identities, "Generate a token for each of these")
      .Text("--nodes", options->nodes, "Found a cluster on these pods, given as in cluster.nodes")
      .Text("--marker", options->marker, "The ConfigMap that records the founding")
      .Flag("--founded", options->is_founded, "Found nothing, and only create that ConfigMap")
      .Flag("--renew", options->renews, "Create no secret, and replace long-lived certificates")
      .Time("--timeout", options->timeout, "How long to wait (10m)")
      .Example("holdfast cluster bootstrap --namespace locks --token-secret t --identities admin")
      .Exits({kDamaged})
      .Run(WithErrors([options](const Invocation& invocation) -> Result<int> {
        options->api.replaces_old = options->renews;
        HF_RETURN_IF_ERROR(RunBootstrap(invocation, *options));
        Print(invocation.format, {{"done", true}});
        return static_cast<int>(kDone);
      }));
}

}  // namespace holdfast::cli
