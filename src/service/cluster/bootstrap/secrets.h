// Says what the secrets that the Helm chart generates should contain. Each function gets the
// current secret, which is empty if there is none, and returns the same if nothing is due.
#pragma once

#include <string>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/cluster/bootstrap/objects.h"

namespace holdfast::cluster {

// Apple's verifier refuses a server's certificate that is valid for more than 825 days.
inline constexpr Duration kApiCertificateLife = std::chrono::hours(24 * 365);

struct WantedCertificate {
  std::string secret;
  std::vector<std::string> names;
  bool is_for_nodes = false;  // No client sees it, so it lasts as long as its CA.
  // Whether the ten-year certificate of the old chart is replaced. Helm 4 refuses a plain rollback
  // afterwards, so the Job of an upgrade leaves that to the next daily run.
  bool replaces_old = false;
};

// The CA and the key are created once. The certificate is issued again when its names change, and
// that of the API also halfway through its life. A secret without the key of its CA is left alone.
Result<KubernetesObject> PlanCertificate(KubernetesObject secret, const WantedCertificate& wanted,
                                         WallTime now);

// An identity that is added again does not get its old token back.
KubernetesObject PlanTokens(KubernetesObject secret, const std::vector<std::string>& identities);

// Whether clients may know the secret from a cluster. It may have been restored without the marker,
// or be from the chart of 0.3.0, which did not always leave one.
bool MayHaveServed(const KubernetesObject& secret);
void MarkAsServed(KubernetesObject& secret);

}  // namespace holdfast::cluster
