// A supervisor's listener. It accepts the certificates of nodes and of the administrator.
#pragma once

#include <csignal>
#include <memory>

#include "holdfast/result.h"
#include "service/cluster/supervisor/machine_setup.h"

namespace holdfast::cluster {

// The server sends this signal to its own process, to have it start again with new credentials.
inline constexpr int kRestartSignal = SIGUSR2;

class ControlServer {
 public:
  // Both arguments must outlive the server, which serves on threads of its own.
  static Result<std::unique_ptr<ControlServer>> Start(const MachineSetup& setup,
                                                      SharedState& shared);
  virtual ~ControlServer() = default;

  // Renews tls.cert if that is due, reloads the listener's certificate, and checks the machine for
  // the warnings in its report. One thread calls it every few seconds.
  virtual void Refresh() = 0;
  // Runs KeepRenewals while no certificate is being installed, and logs a failure once.
  virtual void RestoreRenewals() = 0;
  // Makes the listener trust exactly the invitations that the reconciler has chosen.
  virtual void TrustInvitations() = 0;
};

}  // namespace holdfast::cluster
