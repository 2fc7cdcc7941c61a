module example.com/holdfast-driver

go 1.19

require example.com/holdfast v0.4.0

replace example.com/holdfast => ../../go
