// The API methods for the plans and the usage of the keys of a central pool. central_quota.cc has
// their rows.
#pragma once

#include "service/api/table.h"
#include "service/core/central/messages.h"

namespace holdfast::v1 {
class KeyUsage;
}  // namespace holdfast::v1

namespace holdfast::api {

AnyVerb SetKeyPlansVerb();
AnyVerb ListKeyUsageVerb();

void WriteKeyUsage(const core::KeyUsage& usage, v1::KeyUsage& out);

}  // namespace holdfast::api
