// Converts between the structs of service/cluster and their protobuf messages.
#pragma once

#include <string>

#include "holdfast/result.h"
#include "service/cluster/observation.h"

namespace holdfast::cluster {

namespace wire {
class Report;
class StoredRecord;
}  // namespace wire

void WriteReport(const Report& report, wire::Report& message);
Result<Report> ReadReport(const wire::Report& message);

void WriteStoredRecord(const StoredRecord& record, wire::StoredRecord& message);
StoredRecord ReadStoredRecord(const wire::StoredRecord& message);

std::string MembershipToJson(const Membership& membership);
// Fails with kCorrupt, or with kUnsupported for the format of a later release.
Result<Membership> MembershipFromJson(const std::string& text);

}  // namespace holdfast::cluster
