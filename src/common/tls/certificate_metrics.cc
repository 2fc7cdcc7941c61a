#include "common/tls/certificate_metrics.h"

#include "common/tls/tls_context.h"

namespace holdfast::rpc {

void AddCertificateMetrics(MetricFamilies& families,
                           const std::vector<std::pair<std::string, std::string>>& certificates) {
  bool opened = false;
  for (const auto& [option, path] : certificates) {
    const auto left = path.empty() ? std::nullopt : LifeLeft(path);
    if (!left.has_value()) {
      continue;
    }
    if (!std::exchange(opened, true)) {
      families.Open("holdfast_certificate_left_seconds", MetricFamilies::Type::Gauge,
                    "How long a certificate of this process is still valid.");
    }
    families.Add({{"option", option}}, static_cast<double>(left->count()) * 1e-9);
  }
}

}  // namespace holdfast::rpc
