// Parses the body of each kind of operation into a Request.
#include <algorithm>

#include <fmt/format.h>

#include "orders/api/input.h"

namespace holdfast::orders {
namespace {

constexpr std::int64_t kHoldSecondsMax = std::int64_t{30} * 86'400;

void ParseLines(const JsonArray& lines, Request& request, Status& status) {
  std::int64_t total = 0;
  std::map<std::string, std::int64_t> units;
  for (std::size_t i = 0; i < lines.size() && status.ok(); ++i) {
    BodyReader reader(lines[i], fmt::format("lines[{}]", i),
                      {"item", "quantity", "unit_price", "currency"}, status);
    Line line{reader.ReadName("item"),
              reader.ReadInteger("quantity", BodyReader::kRequired, 1, kQuantityMax),
              reader.ReadInteger("unit_price", BodyReader::kRequired, 0, kAmountMax)};
    const std::string currency = reader.ReadCurrency("currency", BodyReader::kOptional);
    // A change does not name the order's currency. The planner compares that of the lines with it.
    if (request.kind == Kind::kChange && request.currency.empty()) {
      request.currency = currency;
    }
    if (!currency.empty() && currency != request.currency) {
      reader.Refuse("currency", request.currency,
                    fmt::format("is {}, but the order is in {}", currency, request.currency));
    }
    if ((units[line.item] += line.quantity) > kQuantityMax) {
      reader.Refuse("quantity", fmt::format("{} of one item", kQuantityMax),
                    "is too large together with the other lines of its item");
    }
    if (status.ok() && line.unit_price > (kAmountMax - total) / line.quantity) {
      reader.Refuse("unit_price", fmt::format("a total of {}", kAmountMax),
                    "makes the total too large");
    }
    total += status.ok() ? line.quantity * line.unit_price : 0;
    request.lines.push_back(std::move(line));
  }
}

void ParseParts(const JsonArray& lines, Request& request, Status& status) {
  for (std::size_t i = 0; i < lines.size() && status.ok(); ++i) {
    BodyReader reader(lines[i], fmt::format("lines[{}]", i), {"item", "quantity", "unit_price"},
                      status);
    LinePart part{reader.ReadName("item"),
                  reader.ReadInteger("quantity", BodyReader::kRequired, 1, kQuantityMax)};
    if (reader.Has("unit_price")) {
      part.unit_price = reader.ReadInteger("unit_price", BodyReader::kRequired, 0, kAmountMax);
    }
    request.parts.push_back(std::move(part));
  }
}

std::vector<Charge> ParseCharges(const JsonArray& list, Status& status) {
  std::vector<Charge> charges;
  for (std::size_t i = 0; i < list.size() && status.ok(); ++i) {
    BodyReader reader(list[i], fmt::format("charges[{}]", i), {"type", "name", "amount"}, status);
    const std::optional<ChargeType> type = Named<ChargeType>(reader.ReadName("type"));
    if (!type.has_value()) {
      reader.Refuse("type", "shipping, tax, discount or fee",
                    "must be shipping, tax, discount or fee");
    }
    // Shops write a discount with either sign, and both can only mean the same.
    const bool discount = type == ChargeType::kDiscount;
    const std::int64_t amount =
        reader.ReadInteger("amount", BodyReader::kRequired, discount ? -kAmountMax : 0, kAmountMax);
    const Charge charge{type.value_or(ChargeType::kFee),
                        reader.Has("name") ? reader.ReadName("name") : "",
                        discount ? -std::abs(amount) : amount};
    if (std::any_of(charges.begin(), charges.end(), [&](const Charge& other) {
          return other.type == charge.type && other.name == charge.name;
        })) {
      reader.Refuse("name", "each type and name once",
                    "must differ from that of the other charges of this type");
    }
    charges.push_back(charge);
  }
  return charges;
}

// Returns a reader that knows the members of this kind of request.
BodyReader MakeReader(Kind kind, const Json& json, Status& status) {
  const auto knowing = [&](auto... names) {
    return BodyReader(json, "", {names..., "note", "reference", "metadata"}, status);
  };
  switch (kind) {
    case Kind::kBuy:
      return knowing("customer", "currency", "lines", "charges", "share_discount");
    case Kind::kReserve:
      return knowing("customer", "currency", "lines", "charges", "share_discount", "hold_seconds");
    case Kind::kConfirm:
      return knowing("lines", "charges", "share_discount");
    case Kind::kCancel:
      return knowing("lines", "charges", "share_discount", "restocking_fee");
    case Kind::kReturn:
      return knowing("lines", "charges", "share_discount", "restocking_fee", "restock");
    case Kind::kRefund:
      return knowing("amount");
    case Kind::kChange:
      return knowing("lines", "charges", "share_discount", "hold_seconds");
    case Kind::kExtend:
      return knowing("hold_seconds");
    case Kind::kReceive:
    case Kind::kCount:
      return knowing("quantity", "currency", "shards");
    case Kind::kAdjust:
      return knowing("quantity");
    case Kind::kRelease:
    case Kind::kExpire:
    case Kind::kGather:
    case Kind::kRemove:
      break;
  }
  return knowing();
}

void ReadStockRequest(BodyReader& reader, Request& request) {
  const std::int64_t min = request.kind == Kind::kAdjust  ? -kQuantityMax
                           : request.kind == Kind::kCount ? 0
                                                          : 1;
  request.quantity = reader.ReadInteger("quantity", BodyReader::kRequired, min, kQuantityMax);
  if (request.quantity == 0 && request.kind != Kind::kCount) {
    reader.Refuse("quantity", "not 0",
                  "must be above 0 to add units, or below 0 to write them off");
  }
  request.currency = reader.ReadCurrency("currency", BodyReader::kOptional);
  request.shards = reader.ReadInteger("shards", BodyReader::kOptional, 1, kShardsMax);
}

// Reads the members of a new order, or of a change to an order. MakeReader() has already refused
// those that this kind does not have.
void ReadOrderRequest(BodyReader& reader, Request& request, Status& status) {
  const auto required_if = [](bool required) {
    return required ? BodyReader::kRequired : BodyReader::kOptional;
  };
  const Kind kind = request.kind;
  request.customer = reader.Has("customer") ? reader.ReadName("customer") : "";
  request.currency = reader.ReadCurrency("currency", required_if(request.creates_order()));
  request.hold_seconds =
      reader.ReadInteger("hold_seconds", required_if(kind == Kind::kExtend), 1, kHoldSecondsMax);
  request.amount = reader.ReadInteger("amount", required_if(kind == Kind::kRefund), 1, kAmountMax);
  request.restocking_fee =
      reader.ReadInteger("restocking_fee", BodyReader::kOptional, 0, kAmountMax);
  request.share_discount = reader.ReadBool("share_discount");
  // Some languages write an empty list as null, which must not be taken for the whole order.
  if (!request.creates_order() && kind != Kind::kChange && reader.IsNull("lines")) {
    reader.Refuse("lines", "a list",
                  "is null: name the lines, or leave it out to mean all of them");
  }
  if (const JsonArray* lines =
          reader.ReadList("lines", required_if(request.creates_order()), 1, kLinesMax)) {
    request.creates_order() || kind == Kind::kChange ? ParseLines(*lines, request, status)
                                                     : ParseParts(*lines, request, status);
  }
  // An empty list removes the charges of a reservation. A refund that names nothing is a mistake,
  // and must not be taken for a refund of everything.
  const bool refund = kind == Kind::kCancel || kind == Kind::kReturn;
  const JsonArray* charges = reader.ReadList("charges", BodyReader::kOptional,
                                             refund && request.parts.empty() ? 1 : 0, kChargesMax);
  if (charges != nullptr && !(charges->empty() && (refund || request.creates_order()))) {
    request.charges = ParseCharges(*charges, status);
  }
  const auto is_zero = [](const Charge& charge) { return charge.amount == 0; };
  const bool names_no_amount =
      request.charges.has_value()
          ? std::all_of(request.charges->begin(), request.charges->end(), is_zero)
          : reader.IsNull("charges");
  if (refund && request.parts.empty() && names_no_amount) {
    reader.Refuse("charges", "an amount above 0",
                  "refunds nothing: name an amount, or leave it out to refund all that is left");
  }
  if (kind == Kind::kReturn) {
    if (!reader.Has("restock")) {
      reader.Refuse("restock", "true or false",
                    "is missing: say whether the returned units can be sold again");
    }
    request.write_off = !reader.ReadBool("restock");
  }
  if (kind == Kind::kChange && request.lines.empty() && !request.charges.has_value() &&
      !request.share_discount && request.hold_seconds == 0 && request.reference.empty() &&
      !request.metadata.has_value()) {
    reader.Refuse("", "lines, charges, share_discount, hold_seconds, reference or metadata",
                  "changes nothing");
  }
}

}  // namespace

Result<Request> ParseRequest(Kind kind, const std::string& subject, std::string_view body) {
  const Result<Json> json = ParseBody(body);
  if (!json.ok()) {
    return json.error();
  }
  Status status;
  BodyReader reader = MakeReader(kind, *json, status);
  Request request{.kind = kind,
                  .note = reader.ReadText("note", BodyReader::kOptional),
                  .reference = reader.ReadText("reference", BodyReader::kOptional)};
  // An empty object means something only to a change, where it removes the order's metadata.
  if (Metadata metadata = reader.ReadMetadata("metadata");
      !metadata.empty() || (kind == Kind::kChange && reader.Has("metadata"))) {
    request.metadata = std::move(metadata);
  }
  if (kind == Kind::kReceive || kind == Kind::kAdjust || kind == Kind::kCount) {
    request.item = subject;
    ReadStockRequest(reader, request);
  } else if (kind == Kind::kRemove) {
    request.item = subject;
  } else {
    request.order = request.creates_order() ? "" : subject;
    ReadOrderRequest(reader, request, status);
  }
  if (!status.ok()) {
    return status.error();
  }
  return request;
}

}  // namespace holdfast::orders
