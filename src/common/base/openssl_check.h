// Finds an OpenSSL configuration with which Holdfast cannot work.
#pragma once

#include "holdfast/result.h"

namespace holdfast {

// Fails with kUnavailable if OpenSSL cannot compute the digests that Holdfast needs, for example
// because its configuration asks for a provider that cannot be loaded. The message names the
// configuration file. Programs check this first, so the code that hashes has no error to return.
Status CheckOpenSsl();

}  // namespace holdfast
