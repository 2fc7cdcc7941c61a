// Reads one operation from the store.
#include "orders/core/operation_lookup.h"

#include "common/base/errors.h"
#include "orders/core/records.h"

namespace holdfast::orders {

Task<Result<Operation>> ReadOperation(RetryContext& retry, Cause cause,
                                      const std::string& id_or_hash) {
  const Result<Record> record = co_await retry.Read(cause, OperationKey(id_or_hash));
  if (!record.ok()) {
    co_return record.error();
  }
  if (record->empty() || (IsId(id_or_hash) && GetText(*record, "id") != id_or_hash)) {
    co_return NotFoundError("there is no such operation");
  }
  co_return ParseOperation(*record);
}

}  // namespace holdfast::orders
