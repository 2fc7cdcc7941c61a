// The client of the supervisors' protocol, for other supervisors and for `holdfast cluster`.
#pragma once

#include <cstdint>
#include <string>

#include "holdfast/result.h"
#include "service/cluster/observation.h"
#include "service/cluster/supervisor/channels.h"
#include "service/cluster/supervisor/machine_settings.h"
#include "service/cluster/supervisor/renewals.h"

namespace holdfast::cluster {

// The PEM texts of node.cert and tls.cert.
struct MachineCertificates {
  std::string node;
  std::string api;
  // The intermediate CA, if tls.cert renews itself. A machine that is given one issues tls.cert at
  // once, for `api_days`.
  std::string issuer = {};
  std::uint64_t api_days = 0;
  std::string node_ca = {};  // It is only read.
};

// Each method blocks. Thread-safe.
class ControlClient {
 public:
  // `channels` must outlive the object.
  explicit ControlClient(Channels& channels) : channels_(channels) {}

  // Runs SurveyMachines, and waits up to `timeout` for each report.
  Observation Survey(const Machines& machines, Duration timeout = Seconds(1));

  Status GrantPermit(const Machine& machine, const std::string& volumes = {});
  Status StoreMachines(const Machine& through, const Machines& machines, std::int64_t revision);
  Status RemoveMember(const Machine& through, std::uint64_t member_id);
  Result<MachineCertificates> GetCertificates(const Machine& machine);
  Status InstallCertificates(const Machine& machine, const MachineCertificates& certificates);
  Result<MachineSettings> GetSettings(const Machine& machine);
  Result<std::string> GetTokenMemory(const Machine& machine);
  Status ReplaceCredentials(const Machine& machine, const CredentialTexts& files);

 private:
  Contact RequestReport(const Machine& machine, Duration timeout);
  Status Send(const Machine& machine, const char* method,
              const google::protobuf::MessageLite& request);

  Channels& channels_;
};

}  // namespace holdfast::cluster
