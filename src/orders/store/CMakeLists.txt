holdfast_module(orders_store
  SOURCES dynamo_responses.cc dynamo_requests.cc embedded_store.cc faulty_store.cc tables.cc
  DEPS base dynamodb items orders
  LIBS fmt::fmt)
