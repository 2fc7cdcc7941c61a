module example.com/holdfast

go 1.19
