module example.com/holdfast-driver

go 1.19

require example.com/holdfast v0.2.0

replace example.com/holdfast => ../../go
