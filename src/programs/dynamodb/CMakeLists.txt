holdfast_program(holdfast-dynamodb SOURCES main.cc DEPS dynamodb dynamodb_server items keyspace)
