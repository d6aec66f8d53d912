module tcp

go 1.23
