module example.com/holdfast-examples

go 1.19

require (
	example.com/holdfast v0.4.0
	github.com/lib/pq v1.10.9
)

replace example.com/holdfast => ../../clients/go
