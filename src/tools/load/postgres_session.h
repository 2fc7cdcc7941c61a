// Sessions with the PostgreSQL server of a bench, over libpq.
#pragma once

#include <memory>
#include <string>

#include <sys/types.h>

#include "holdfast/result.h"

struct pg_conn;  // PGconn of libpq

namespace holdfast::bench {

struct CloseSession {
  void operator()(pg_conn* session) const;
};
using PostgresSession = std::unique_ptr<pg_conn, CloseSession>;

// Blocks. As kPostgresUser; warnings of the server are passed over.
Result<PostgresSession> OpenSession(int port, const std::string& password);

// Both block.
Status PrepareStatement(pg_conn* session, const std::string& name, const std::string& sql);
Status ExecuteSql(pg_conn* session, const std::string& sql);

// kUnavailable with what the session has to say.
Error PostgresError(const pg_conn* session, const std::string& what);

// The processes of hundreds of sessions take their time to end, which belongs to no measurement.
// Until the server has no more children than that, or for 10 s.
void AwaitEndOfSessions(pid_t server, int children);

}  // namespace holdfast::bench
