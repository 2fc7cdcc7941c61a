// Between the journal's plain structs and etcd's messages, and from gRPC's status codes to how
// much is known of a transaction that has no result. Pure; any thread.
#pragma once

#include <string>

#include "service/replication/etcd_wire.h"

namespace grpc {
class Status;
}
namespace etcdserverpb {
class TxnRequest;
class TxnResponse;
class WatchResponse;
}  // namespace etcdserverpb

namespace holdfast::etcd {

namespace wire = journal::etcd;

etcdserverpb::TxnRequest RequestOf(const wire::Txn& txn);
wire::TxnResult ResultOf(etcdserverpb::TxnResponse&& response);
wire::WatchChanges ChangesOf(etcdserverpb::WatchResponse&& response);

// etcd has few status codes, so most of its errors differ only in their text.
bool StatusSays(const grpc::Status& status, const char* text);

// Only what etcd says before it proposes a transaction is known to have done nothing. A full store
// is not: it may answer so after it has applied the transaction (etcd issue 16659).
// `tls`, `certificate`: whether the connection has them, to name what may be missing.
wire::Failure FailureOf(const grpc::Status& status, bool tls = false, bool certificate = false);
// What a status says, for an operator: with the likely cause where gRPC names only the symptom.
std::string InWords(const grpc::Status& status, bool tls, bool certificate);

}  // namespace holdfast::etcd
