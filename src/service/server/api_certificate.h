// Renews tls.cert with the intermediate CA that `holdfast cluster init` has put beside it.
#pragma once

#include <optional>
#include <string>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/server/config.h"

namespace holdfast::server {

// Returns the path of the intermediate CA's certificate, or with ".key" that of its key.
std::string ApiIssuerPath(const Config& config, const std::string& extension = ".pem");

// It is false for a certificate that the user has supplied, and for one of release 0.3.0.
bool RenewsItself(const Config& config);

// Renews the certificate once half of its life is over, if it is not valid yet, or if the
// intermediate CA has been renewed. It keeps its key and the length of its life. With `life`, it is
// renewed at once.
Status RenewApiCertificate(const Config& config, std::optional<Duration> life = {});

}  // namespace holdfast::server
