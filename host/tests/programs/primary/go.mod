module primary

go 1.22
