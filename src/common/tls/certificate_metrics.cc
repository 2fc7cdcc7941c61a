// Reads certificate files and reports how long they remain valid.
#include "common/tls/certificate_metrics.h"

#include "common/tls/tls_context.h"

namespace holdfast::tls {

void AddCertificateMetrics(metrics::MetricFamilies& families,
                           const std::vector<std::pair<std::string, std::string>>& certificates) {
  bool opened = false;
  for (const auto& [option, path] : certificates) {
    const auto remaining = path.empty() ? std::nullopt : LifeLeft(path);
    if (!remaining.has_value()) {
      continue;
    }
    if (!std::exchange(opened, true)) {
      families.Open("holdfast_certificate_left_seconds", metrics::MetricFamilies::Type::Gauge,
                    "The time until the first certificate in the file expires. It is negative if "
                    "the certificate has expired.");
    }
    families.Add({{"option", option}}, static_cast<double>(remaining->count()) * 1e-9);
  }
}

}  // namespace holdfast::tls
