// The metric that shows when the certificates of a process expire.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "common/metrics/metric_families.h"

namespace holdfast::tls {

// Adds holdfast_certificate_left_seconds for each pair of an option's name and a PEM file, which is
// read now. Empty paths and files that cannot be read are left out.
void AddCertificateMetrics(metrics::MetricFamilies& families,
                           const std::vector<std::pair<std::string, std::string>>& certificates);

}  // namespace holdfast::tls
